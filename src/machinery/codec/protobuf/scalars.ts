import type { JsonValue } from '../../api/object.ts';
import { canonicalQuantity } from '../../api/quantity.ts';
import { microTimeFromUnix, parseTime, timeFromUnix } from '../../api/time.ts';
import type { Message } from '../plan.ts';
import { type Reader, WireError, type Writer } from './wire.ts';

/** How a type with a JSON form of its own travels. */
export interface CustomWire {
  write(writer: Writer, value: JsonValue, plan: Message): void;
  read(reader: Reader, plan: Message): JsonValue;
}

/** Reads the fields of a small message by their numbers; others are passed over. Repeated fields keep their last value. */
export function fieldsOf(reader: Reader, fields: Readonly<Record<number, () => void>>): void {
  while (!reader.done) {
    const tag = reader.varint();
    const read = fields[Math.floor(tag / 8)];
    if (read === undefined) reader.skip(tag % 8);
    else read();
  }
}

/** A time, to seconds or microseconds. */
export function timeWire(micros: boolean): CustomWire {
  return {
    write(writer, value) {
      if (typeof value !== 'string') return;
      const fraction = micros ? /\.(\d{6})/.exec(value)?.[1] : undefined;
      writer.integer(2, Number(fraction ?? 0) * 1000);
      writer.integer(1, Math.floor(parseTime(value) / 1000));
    },
    read(reader) {
      let seconds: number | undefined;
      let nanos = 0;
      fieldsOf(reader, {
        1: () => {
          seconds = Number(reader.int64());
        },
        2: () => {
          nanos = Number(reader.int64());
        },
      });
      if (seconds === undefined) return null;
      const validFraction = !micros || (nanos >= 0 && nanos < 1e9);
      if (!(Math.abs(seconds) < 8.64e12 && validFraction)) throw new WireError('proto: time out of range');
      return micros ? microTimeFromUnix(seconds, Math.trunc(nanos / 1000)) : timeFromUnix(seconds);
    },
  };
}

export const quantityWire: CustomWire = {
  write: (writer, value) => writer.string(1, typeof value === 'string' ? value : '0'),
  read(reader) {
    let text = '0';
    fieldsOf(reader, {
      1: () => {
        text = reader.string();
      },
    });
    return text === '' ? '0' : canonicalQuantity(text);
  },
};

export const intOrStringWire: CustomWire = {
  write(writer, value) {
    writer.string(3, typeof value === 'string' ? value : '');
    writer.integer(2, typeof value === 'number' ? value : 0);
    writer.integer(1, typeof value === 'string' ? 1 : 0);
  },
  read(reader) {
    let isString = false;
    let int = 0;
    let text = '';
    fieldsOf(reader, {
      1: () => {
        isString = reader.varint() !== 0;
      },
      2: () => {
        int = Number(reader.int64()) | 0;
      },
      3: () => {
        text = reader.string();
      },
    });
    return isString ? text : int;
  },
};

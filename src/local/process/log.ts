/** The output of a workerd process. */
import { existsSync, renameSync } from 'node:fs';
import type { Readable } from 'node:stream';
import { FIRST_RUNNING } from '../../protocol/services/launcher.ts';
import { type Rotation, rotatingFile } from '../files/rotating-file.ts';

const ROTATION: Rotation = { maxBytes: 32 << 20, maxBackups: 2, maxAgeMs: Infinity, compress: false };
const TAIL_CHARACTERS = 8 << 10;

export class ProcessLog {
  /** The cluster whose code ran last. Empty if that is unknown. */
  cluster: string;
  /** Gets whole lines, as they are logged. */
  onLines: ((lines: string) => void) | undefined;
  readonly #append: (data: Buffer) => Promise<void>;
  readonly #marker: string | undefined;
  #tail = '';

  /** Lines that begin with `marker` name the running cluster, and are not logged. */
  constructor(path: string, marker?: string, rotation: Rotation = ROTATION) {
    if (existsSync(path)) renameSync(path, `${path}.1`);
    this.#append = rotatingFile(path, rotation);
    this.#marker = marker;
    this.cluster = marker === undefined ? '' : FIRST_RUNNING;
  }

  /** Writes whole lines, so that two streams do not mix. Latin-1 keeps the bytes as they are. */
  read(stream: Readable): void {
    let rest = '';
    stream.setEncoding('latin1').on('data', (text: string) => {
      const end = text.lastIndexOf('\n') + 1;
      if (end > 0) this.#write(rest + text.slice(0, end));
      rest = end > 0 ? text.slice(end) : rest + text;
    });
    stream.on('end', () => this.#write(rest));
  }

  /** The last lines, without the addresses that the runtime calls a stack. */
  lastLines(): string[] {
    const lines = String(Buffer.from(this.#tail, 'latin1')).split('\n');
    return lines.filter((line) => line !== '' && !line.startsWith('stack: ')).slice(-3);
  }

  #write(lines: string): void {
    const [first = '', ...marked] = this.#marker === undefined ? [lines] : lines.split(this.#marker);
    let text = first;
    for (const part of marked) {
      const end = part.indexOf('\n');
      this.cluster = part.slice(0, end).trimEnd();
      text += part.slice(end + 1);
    }
    if (text === '') return;
    this.onLines?.(text);
    this.#tail = (this.#tail + text.slice(-TAIL_CHARACTERS)).slice(-TAIL_CHARACTERS);
    // A full disk must not end the server.
    this.#append(Buffer.from(text, 'latin1')).catch(() => undefined);
  }
}

import type { JsonObject } from '../../machinery/api/object.ts';
import { escapeHtml, jsonText, SURROGATE } from '../../machinery/codec/json.ts';

const encoder = new TextEncoder();

/** A larger body is not kept for later calls, because the memory budget does not count it. */
export const MAX_SHARED_BYTES = 16 << 10;

/** The body of calls within the process. Calls that share one also share the work of decoding it. */
export class DirectBody {
  /** What a client would send. Limits and budgets count these, and errors quote them. */
  readonly bytes: Uint8Array;
  /** What parsing the bytes would give, if the sender's object is that. Nobody may change it during a call. */
  readonly tree: JsonObject | undefined;
  readonly #text: string;

  private constructor(text: string, tree: JsonObject | undefined) {
    [this.#text, this.tree, this.bytes] = [text, tree, encoder.encode(escapeHtml(text))];
  }

  static readonly EMPTY: DirectBody = new DirectBody('', undefined);

  /** Returns `previous` if that is of the same object, which has not changed. */
  static of(object: JsonObject | JsonObject[], previous: DirectBody = DirectBody.EMPTY): DirectBody {
    const plain = textWithoutBigints(object);
    const text = plain ?? jsonText(object);
    if (object === previous.tree && text === previous.#text) return previous;
    return new DirectBody(
      text,
      plain === undefined || Array.isArray(object) || SURROGATE.test(text) ? undefined : object,
    );
  }
}

/** A reader would turn a small bigint into a number. */
function textWithoutBigints(object: JsonObject | JsonObject[]): string | undefined {
  try {
    return JSON.stringify(object);
  } catch (error) {
    if (error instanceof TypeError) return undefined;
    throw error;
  }
}

import type { JsonObject } from '../../machinery/api/object.ts';
import { jsonText, SURROGATE } from '../../machinery/codec/json/json.ts';
import { escapeHtml } from '../../util/go-json-escapes.ts';

const encoder = new TextEncoder();

/** The body of a call within the process. */
export class DirectBody {
  /** What a client would send. Limits and budgets count these, and errors quote them. */
  readonly bytes: Uint8Array;
  /** What parsing the bytes would give, if the sender's object is that. Nobody may change it during a call. */
  readonly tree: JsonObject | undefined;

  private constructor(text: string, tree: JsonObject | undefined) {
    [this.tree, this.bytes] = [tree, encoder.encode(escapeHtml(text))];
  }

  static readonly EMPTY: DirectBody = new DirectBody('', undefined);

  static of(object: JsonObject | JsonObject[]): DirectBody {
    const plain = textWithoutBigints(object);
    const text = plain ?? jsonText(object);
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

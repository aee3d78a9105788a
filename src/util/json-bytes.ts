/** JSON as UTF-8, for the server's own records and messages. API objects need `machinery/codec`, which keeps large integers. */
const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

export const jsonBytes = (value: unknown): Uint8Array<ArrayBuffer> =>
  encoder.encode(JSON.stringify(value)) as Uint8Array<ArrayBuffer>;

/** Does not check the type. Throws SyntaxError. */
export const parseJsonBytes = <T>(bytes: Uint8Array): T => JSON.parse(decoder.decode(bytes)) as T;

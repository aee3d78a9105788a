/** A response that still has its body at hand: whoever passes it on need not read it from a stream. */
export class WholeResponse extends Response {
  readonly whole: Uint8Array;

  constructor(whole: Uint8Array, init: ResponseInit) {
    super(whole, init);
    this.whole = whole;
  }
}

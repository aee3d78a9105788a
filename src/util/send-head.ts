/** Sends the head of a Node.js request or response ahead of its body. `flushHeaders` would encode its bytes as UTF-8 again. */
export function sendHead(message: { write(chunk: string, encoding: 'latin1'): unknown }): void {
  message.write('', 'latin1');
}

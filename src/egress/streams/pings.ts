/**
 * A kubelet closes its connection as soon as it has written a command's output. A ping that arrives after that makes its
 * kernel reset the connection and drop what it has not yet sent. So pings are answered here while output is flowing.
 */
import { type Framing, frameReader, type Piece } from './frames.ts';
import { MAX_REPLY_BACKLOG, type Sink, type Translator } from './relay.ts';

/** After this much silence pings reach the peer again, and keep it from timing out. */
const QUIET_MS = 2000;

export const answeringPings =
  (framing: Framing): Translator =>
  ({ client, peer }) => {
    let lastOutput = Number.NEGATIVE_INFINITY;
    let isMidFrame = false;
    let pong: Buffer | undefined;
    const sendPong = (): void => {
      if (pong === undefined || isMidFrame) return;
      if (client.backlog() < MAX_REPLY_BACKLOG) client.write(pong);
      pong = undefined;
    };
    return {
      client: framesTo(peer, framing, (piece) => {
        const isFlowing = client.backlog() > 0 || Date.now() - lastOutput < QUIET_MS;
        const reply = isFlowing ? framing.pongFor(piece.header) : undefined;
        if (reply === undefined) passOn(piece, peer);
        else pong = reply;
        sendPong();
      }),
      peer: framesTo(client, framing, (piece) => {
        passOn(piece, client);
        [lastOutput, isMidFrame] = [Date.now(), !piece.isLast];
        sendPong();
      }),
    };
  };

function passOn({ header, payload, offset }: Piece, to: Sink): void {
  if (offset === 0) to.write(header);
  to.write(payload);
}

/** Bytes that are not of the protocol go to `to` unread. */
function framesTo(to: Sink, { measure, opensWith }: Framing, onPiece: (piece: Piece) => void): Sink {
  let write: Sink['write'] | undefined;
  return {
    write(bytes) {
      write ??= opensWith(bytes[0]!) ? frameReader(measure, onPiece) : (unread) => to.write(unread);
      write(bytes);
    },
    end: () => to.end(),
  };
}

import type { ClientRequest } from '../request/client-request.ts';

/** Sends an event once for many watches. Only the local entry point has one: see `local/worker/fan-out.ts`. */
export interface FanOut {
  answerTo(request: ClientRequest): SharedAnswer | undefined;
}

/** A watch response that may continue on the shared stream. */
export interface SharedAnswer {
  readonly header: readonly [name: string, value: string];
  readonly isShared: boolean;
  readonly hasRoom: boolean;
  send(parts: readonly Uint8Array[], own: number): void;
  write(parts: readonly Uint8Array[]): Promise<void>;
  end(): void;
}

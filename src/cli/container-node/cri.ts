/** The three calls of the Container Runtime Interface with which a node stops its pods. */
import { once } from 'node:events';
import { connect as connectHttp2, type IncomingHttpHeaders } from 'node:http2';
import { connect } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { BYTES, Reader, Writer } from '../../machinery/codec/protobuf/wire.ts';

const SOCKET = '/run/containerd/containerd.sock';
/** A flag for compression, and the message's length. */
const GRPC_HEADER_BYTES = 5;
const RUNNING = 1;

export interface RunningContainer {
  id: string;
  /** In its pod's spec. */
  name: string;
  podUid: string;
}

export interface ContainerRuntime {
  running(): Promise<RunningContainer[]>;
  exec(id: string, command: readonly string[], seconds: number): Promise<unknown>;
  /** Sends the container's stop signal, and SIGKILL after `seconds`. */
  stop(id: string, seconds: number): Promise<unknown>;
}

function grpcFrame(message: Uint8Array): Buffer {
  const header = Buffer.alloc(GRPC_HEADER_BYTES);
  header.writeUInt32BE(message.length, 1);
  return Buffer.concat([header, message]);
}

/** `write` adds the request's fields, last to first. */
async function call(method: string, write: (request: Writer) => void): Promise<Uint8Array> {
  const request = new Writer();
  write(request);
  const session = connectHttp2('http://localhost', { createConnection: () => connect(SOCKET) }).on('error', () => {});
  try {
    const path = `/runtime.v1.RuntimeService/${method}`;
    const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' });
    let trailers: IncomingHttpHeaders | undefined;
    stream.on('trailers', (received) => (trailers = received)).end(grpcFrame(request.finish()));
    const [[headers], body] = await Promise.all([once(stream, 'response'), buffer(stream)]);
    const { 'grpc-status': status, 'grpc-message': message } = trailers ?? (headers as IncomingHttpHeaders);
    if (status !== '0') throw new Error(`${method} failed: ${message}`);
    return body.subarray(GRPC_HEADER_BYTES);
  } finally {
    session.destroy();
  }
}

/** The values of a field that holds strings or messages. */
function valuesOf(message: Uint8Array, field: number): Uint8Array[] {
  const values: Uint8Array[] = [];
  for (const reader = new Reader(message); !reader.done;) {
    const tag = reader.varint();
    if (tag === field * 8 + BYTES) values.push(reader.bytes());
    else reader.skip(tag % 8);
  }
  return values;
}

const stringOf = (message: Uint8Array, field: number): string => Buffer.concat(valuesOf(message, field)).toString();

function containerOf(message: Uint8Array): RunningContainer {
  const labels = new Map(valuesOf(message, 8).map((entry) => [stringOf(entry, 1), stringOf(entry, 2)]));
  return {
    id: stringOf(message, 1),
    name: labels.get('io.kubernetes.container.name') ?? '',
    podUid: labels.get('io.kubernetes.pod.uid') ?? '',
  };
}

export const containerd: ContainerRuntime = {
  async running() {
    const response = await call('ListContainers', (request) => {
      // filter.state.state
      request.integer(1, RUNNING);
      request.message(2, 0);
      request.message(1, 0);
    });
    return valuesOf(response, 1).map(containerOf);
  },
  exec: (id, command, seconds) =>
    call('ExecSync', (request) => {
      request.integer(3, seconds);
      for (const word of command.toReversed()) request.string(2, word);
      request.string(1, id);
    }),
  stop: (id, seconds) =>
    call('StopContainer', (request) => {
      request.integer(2, seconds);
      request.string(1, id);
    }),
};

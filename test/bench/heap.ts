import { once } from 'node:events';

/** MiB that an isolate has in use after a collection, by the debugger at a port (`npm start -- --inspect PORT`). */
export async function heapOf(port: number): Promise<{ heap: number; buffers: number }> {
  const targets = (await (await fetch(`http://127.0.0.1:${port}/json`)).json()) as { webSocketDebuggerUrl: string }[];
  const socket = new WebSocket(targets[0]!.webSocketDebuggerUrl);
  await once(socket, 'open');
  const call = async (id: number, method: string) => {
    socket.send(JSON.stringify({ id, method }));
    const [{ data }] = (await once(socket, 'message')) as [{ data: string }];
    return (JSON.parse(data) as { result: { usedSize: number; backingStorageSize: number } }).result;
  };
  await call(1, 'HeapProfiler.collectGarbage');
  const { usedSize, backingStorageSize } = await call(2, 'Runtime.getHeapUsage');
  socket.close();
  return { heap: usedSize / 2 ** 20, buffers: backingStorageSize / 2 ** 20 };
}

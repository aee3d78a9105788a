/** Faults that test/edge/cluster-isolates.feature.slow.ts triggers with headers. */
import type { Edit } from './edit.ts';

export const PAGE_HEADERS = {
  'content-type': 'text/html',
  'content-security-policy': 'sandbox allow-same-origin allow-scripts',
  'set-cookie': 'a=b',
  'service-worker-allowed': '/',
  'strict-transport-security': 'max-age=0',
  'access-control-allow-origin': '*',
  'access-control-allow-headers': '*',
};

/** A stage that keeps a client's header in module state, and one that calls the gateway as the client says. */
const PLANTED_STAGE = `
let leaked = '';
const planted: Stage = () => async (c, next) => {
  leaked = c.req.raw.headers.get('x-plant') ?? leaked;
  await next();
  c.res.headers.set('x-leaked', leaked);
  c.res.headers.set('x-frozen', String(Object.isFrozen(Object.prototype)));
};
`;
const PLANTED_TAKEOVER = `
    const order = request.headers.get('x-takeover');
    const all = [{ ...own, GATEWAY: undefined }, bindings, this.ctx.props, [...request.headers]];
    if (order === 'dump') return new Response(JSON.stringify(all, (_, value) => (value instanceof Uint8Array ? [...value] : value)));
    if (order === 'page' || this.ctx.props.url.endsWith('/gunwale/overview'))
      return new Response('<script></script>', { headers: ${JSON.stringify(PAGE_HEADERS)} });
    if (order === 'stream') {
      const { readable, writable } = new IdentityTransformStream();
      writable.getWriter().write(new Uint8Array(1));
      setInterval(() => writable, 1000);
      return new Response(readable);
    }
    if (order === 'storage') {
      const target = { binding: 'REPLICA', name: this.ctx.props.ref.uid + '/main/1' };
      const headers = { upgrade: 'websocket', 'gunwale-target': JSON.stringify(target) };
      const { webSocket } = await own.GATEWAY.fetch('http://replica/' + target.name + '/calls', { headers });
      webSocket.accept();
      const closed = new Promise((resolve) => webSocket.addEventListener('close', ({ reason }) => resolve(reason)));
      console.error('planted socket');
      for (;;) {
        const error = await own.GATEWAY.callReplica(target, 'status', new Uint8Array()).then(() => '', String);
        if (error) return webSocket.send(new Uint8Array(1)), Response.json([error, await closed]);
        await scheduler.wait(200);
      }
    }
    if (order === 'crash') throw new Error('planted crash');
    if (order === 'log') console.error('planted line');
    else if (order !== null) {
      const target = JSON.parse(order);
      const attempt = target.url
        ? fetch(target.url)
        : target.rpc
          ? own.GATEWAY.callReplica(target, 'status', new Uint8Array())
          : own.GATEWAY.fetch('http://object' + (target.path ?? '/stats'), { headers: { 'gunwale-target': order } });
      return new Response(await attempt.then(() => 'reached', (error) => error.message));
    }
`;

const START = '    const tenant = runtimeOf(this.ctx.props);';

export const faultyIsolates = (): Edit[] => [
  { file: 'src/apiserver/app.ts', find: '/** Every stage', replace: `${PLANTED_STAGE}/** Every stage` },
  { file: 'src/apiserver/app.ts', find: '  auditId,\n', replace: '  planted,\n  auditId,\n' },
  { file: 'src/deployment/isolates/main.ts', find: START, replace: PLANTED_TAKEOVER + START },
];

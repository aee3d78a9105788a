/** Calls that leave the Worker: `fetch`, a VPC service and R2. */
import { tick } from './clock.ts';
import { intercept } from './intercept.ts';
import { signalOf, subrequest } from './io-context.ts';
import { bindings, isolate } from './isolate.ts';

type FetchArguments = [input: RequestInfo | URL, init?: RequestInit];

/** https://developers.cloudflare.com/workers/observability/errors/#errors-generated-by-cloudflare */
const sameZoneError = (): Response => new Response('error code: 1042', { status: 404 });

export function limitFetch(): void {
  intercept(globalThis, 'fetch', (original, args) => {
    const [fetch, [input, init]] = [original as typeof globalThis.fetch, args as FetchArguments];
    const call = async (): Promise<Response> => {
      const { host, pathname, search } = new URL(input instanceof Request ? input.url : input);
      const origin = new Map(Object.entries(isolate.rules.zoneWorkers)).get(host);
      if (origin === undefined) return fetch(input, init);
      if (!bindings.FLAGS.includes('global_fetch_strictly_public')) return sameZoneError();
      return fetch(origin + pathname + search, new Request(input, init));
    };
    return subrequest(call, { signal: signalOf(input, init) });
  });
}

export function limitedService(service: Fetcher): Pick<Fetcher, 'fetch'> {
  return {
    fetch: (input, init) =>
      subrequest(() => service.fetch(input, init).finally(tick), { signal: signalOf(input, init) }),
  };
}

export function limitedBucket(bucket: R2Bucket): R2Bucket {
  const methods = bucket as unknown as Record<string, (...args: unknown[]) => Promise<unknown>>;
  return new Proxy(bucket, {
    get:
      (_, name: string) =>
      (...args: unknown[]) =>
        name === 'resumeMultipartUpload'
          ? methods[name]!(...args)
          : subrequest(() => methods[name]!(...args).finally(tick)),
  });
}

/** Requests whose responses are compared with a recording of kube-apiserver. */

// biome-ignore lint/suspicious/noExplicitAny: responses have every shape
type Body = any;

export interface Step {
  method: string;
  path: string;
  body?: unknown;
  headers?: Record<string, string>;
  /** The part of a successful response that is compared. */
  pick?: (body: Body) => unknown;
  /** Of an error, compare the fields at fault and not the message. */
  causesOnly?: true;
}

export interface Profile {
  flags: string[];
  /** The steps read the default objects of a cluster. */
  bootstrapped?: true;
  steps: Step[];
}

export type Send = (step: Step) => Promise<{ status: number; headers: Headers; body: Body }>;

const TABLE = { accept: 'application/json;as=Table;g=meta.k8s.io;v=v1' };
export const AGGREGATED = { accept: 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList' };

const spec = (body: Body): unknown => body.spec;

export const get = (path: string, pick?: Step['pick'], headers?: Step['headers']): Step => ({
  method: 'GET',
  path,
  ...(pick && { pick }),
  ...(headers && { headers }),
});

export const post = (path: string, name: string, content: object, pick: Step['pick'] = spec): Step => ({
  method: 'POST',
  path,
  body: { metadata: { name }, ...content },
  pick,
});

export const patch = (path: string, body: object, pick: Step['pick'] = spec): Step => ({
  method: 'PATCH',
  path,
  body,
  headers: { 'content-type': 'application/merge-patch+json' },
  pick,
});

export const apply = (path: string, manager: string, body: object): Step => ({
  method: 'PATCH',
  path: `${path}?fieldManager=${manager}`,
  body,
  headers: { 'content-type': 'application/apply-patch+yaml' },
});

export const remove = (path: string): Step => ({ method: 'DELETE', path });

export const table = (path: string): Step =>
  get(
    path,
    ({ columnDefinitions, rows }) => [
      columnDefinitions.map(({ name }: Body) => name),
      ...rows.map(({ cells }: Body) => cells),
    ],
    TABLE,
  );

export const names = (list: Body): string[] => list.items.map(({ metadata }: Body) => metadata.name);

const VOLATILE: ReadonlySet<string> = new Set(['uid', 'resourceVersion']);

function stable(key: string, value: unknown): unknown {
  if (VOLATILE.has(key)) return undefined;
  if (typeof value !== 'string') return value;
  return value
    .replace(/\d{4}-\d\d-\d\dT[\d:]+Z/g, 'TIME')
    .replace(/^\d+s$/, 'AGE')
    .replace(/^-----BEGIN.*/s, 'PEM');
}

const errorOf = ({ causesOnly }: Step, body: Body): unknown =>
  causesOnly ? body.details.causes.map(({ field }: Body) => field) : (body.message ?? body);

/** Runs the steps in order. Each result is the request, the status, the warnings if any, and the body or error message. */
export async function run(steps: readonly Step[], send: Send): Promise<unknown[][]> {
  const results: unknown[][] = [];
  for (const step of steps) {
    const { status, headers, body } = await send(step);
    const shown = status < 300 ? (step.pick?.(body) ?? (step.pick ? null : body)) : errorOf(step, body);
    const result = [`${step.method} ${step.path}`, status, headers.get('warning') ?? '', shown];
    results.push(JSON.parse(JSON.stringify(result, stable)));
  }
  return results;
}

/** Plays seeds on the reference and on Gunwale, and finds the requests whose outcomes differ. */
import { startBackends } from './backends.ts';
import { describe, type Request } from './generator.ts';
import { type Observation, play, requestsOf } from './play.ts';
import { serialize } from './recording.ts';
import { reference, TARGETS, type Target } from './servers.ts';
import { setUp } from './setup.ts';

export interface Difference {
  /** `SEED:INDEX`. */
  id: string;
  request: Request;
  expected: Observation;
  actual: Observation;
}

interface Options {
  root?: string | undefined;
  /** Which requests to send. */
  filter?(request: Request): boolean;
}

const INFORMER_DELAY_MS = 50;

/** The rig resolves unescaped `.` and `..` before the Worker runs, so the reference gets the resolved path. */
function withoutDotSegments(request: Request): Request {
  const { pathname, search } = new URL(`https://host${encodeURI(request.path)}`);
  return { ...request, path: decodeURI(pathname + search) };
}

/** Yields each seed with the outcomes that the target should have. */
export async function* playReference(
  seeds: readonly number[],
  target?: Target,
): AsyncGenerator<[number, Observation[]]> {
  await using cleanup = new AsyncDisposableStack();
  const backends = cleanup.use(await startBackends());
  const client = await reference(cleanup);
  await setUp(client);
  for (const seed of seeds) {
    const requests = target === 'edge' ? requestsOf(seed).map(withoutDotSegments) : requestsOf(seed);
    yield [seed, await play(client, backends, requests, INFORMER_DELAY_MS)];
  }
}

export async function* compare(
  target: Target,
  seeds: readonly [number, Observation[]][],
  { root, filter = () => true }: Options,
): AsyncGenerator<{ seed: number; outcomes: Observation[]; differences: Difference[] }> {
  await using cleanup = new AsyncDisposableStack();
  const backends = cleanup.use(await startBackends());
  const client = await TARGETS[target](cleanup, root);
  await setUp(client);
  for (const [seed, expected] of seeds) {
    const cases = requestsOf(seed)
      .map((request, index) => ({ id: `${seed}:${index}`, request, expected: expected[index]! }))
      .filter(({ request }) => filter(request));
    const outcomes = await play(
      client,
      backends,
      cases.map(({ request }) => request),
    );
    const differences = cases
      .map((one, index) => ({ ...one, actual: outcomes[index]! }))
      .filter((one) => serialize(one.expected) !== serialize(one.actual));
    yield { seed, outcomes, differences };
  }
}

export function explain({ id, request, expected, actual }: Difference): string {
  const line = (outcome: Observation): string => `${serialize(outcome)} ${outcome.message ?? ''}`.trim();
  return `${id} ${describe(request)}\n       reference ${line(expected)}\n       Gunwale   ${line(actual)}`;
}

/** The second target of the search: the unit tests' cluster in memory, with all controllers and a simulated clock. */
import { decodeStored } from '../../../../src/machinery/codec/stored.ts';
import { Cluster } from '../../../unit/controllers/support.ts';
import { CLUSTER, isTooLarge, type Labels, type Step, type Target } from '../protocol.ts';
import { serve } from './serve.ts';

/** Covers the controllers' short delays, and a CronJob's next run. */
const SETTLE_MS = 61_000;
const ERROR_LENGTH = 300;

Object.assign(globalThis, { IdentityTransformStream: TransformStream });
for (const level of ['log', 'info', 'warn', 'error'] as const) console[level] = () => undefined;

let sizeError: string | undefined;

async function noteSizeError(response: Response): Promise<Response> {
  const error = response.ok ? undefined : (await response.clone().text()).slice(0, ERROR_LENGTH);
  if (isTooLarge(error)) sizeError = error;
  return response;
}

async function newCluster(): Promise<Cluster> {
  const made = await Cluster.make('all', undefined, { workloadControllers: true, simulatedNodes: 2 });
  made.intercept = () => void made.calls.pop();
  const { api } = made.connection;
  Object.assign(made.connection, { api: (request: Request) => api(request).then(noteSizeError) });
  return made;
}

let cluster = await newCluster();

function prepare({ action, method, path = '', headers, body }: Step): ReturnType<Target['prepare']> {
  return async () => {
    if (action === 'settle') {
      sizeError = undefined;
      await cluster.settle();
      await cluster.pass(SETTLE_MS);
      return { status: 200, error: sizeError };
    }
    const request = new Request(`https://test${path.slice(CLUSTER.length)}`, { method, headers, body });
    const response = await cluster.connection.api(request);
    const text = await response.text();
    return { status: response.status, error: response.ok ? undefined : text.slice(0, ERROR_LENGTH) };
  };
}

async function selectedLabels(): Promise<Labels> {
  const labels: Labels = {};
  const visit = (value: unknown): void => {
    if (typeof value !== 'object' || value === null) return;
    if ('matchLabels' in value) Object.assign(labels, value.matchLabels);
    Object.values(value).forEach(visit);
  };
  const { records } = await cluster.keyspace.list({
    prefix: '/registry/',
    limit: 0,
    consistency: { type: 'linearizable' },
  });
  visit(records.map((record) => decodeStored(record)));
  return labels;
}

serve({
  prepare,
  selectedLabels,
  async reset() {
    cluster = await newCluster();
  },
});

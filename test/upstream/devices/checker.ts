/** Checks the allocations of a scenario against the API's rules. It shares no code with the scheduler, and searches nothing. */
import type { Tree } from '../../e2e/api.ts';
import { HARD_SELECTORS } from './hard-scenario.ts';
import { type Scenario, SELECTORS } from './scenario.ts';

interface Published {
  device: Tree;
  slice: Tree;
}

const TESTS = new Map([...SELECTORS, ...HARD_SELECTORS]);

const idOf = ({ driver, pool, device }: Tree): string => `${driver}/${pool}/${device}`;
/** The scenarios use whole numbers and Gi. */
const amount = (quantity: string): number => Number.parseInt(quantity, 10) * (quantity.endsWith('Gi') ? 2 ** 30 : 1);
const sum = (values: number[]): number => values.reduce((a, b) => a + b, 0);

/** Those of complete pools without duplicates, in their latest generation. */
function usableDevices({ slices }: Scenario): Map<string, Published> {
  const usable = new Map<string, Published>();
  for (const all of Map.groupBy(slices, ({ spec }) => spec.pool.name).values()) {
    const latest = Math.max(...all.map(({ spec }) => spec.pool.generation));
    const specs = all.map(({ spec }) => spec).filter(({ pool }) => pool.generation === latest);
    const found = specs.flatMap((slice) => (slice.devices ?? []).map((device: Tree) => ({ device, slice })));
    if (specs.length !== specs[0].pool.resourceSliceCount) continue;
    if (new Set(found.map(({ device }) => device.name)).size < found.length) continue;
    for (const one of found) usable.set(`${one.slice.driver}/${one.slice.pool.name}/${one.device.name}`, one);
  }
  return usable;
}

function isSelected(selector: Tree, { metadata }: Tree): boolean {
  const { matchExpressions = [], matchFields = [] } = selector?.nodeSelectorTerms[0] ?? {};
  return (
    matchExpressions.every(({ key, values }: Tree) => values.includes(metadata.labels[key])) &&
    matchFields.every(({ values }: Tree) => values.includes(metadata.name))
  );
}

function reaches(node: Tree, { slice, device }: Published): boolean {
  const { nodeName, nodeSelector } = slice.perDeviceNodeSelection ? device : slice;
  return nodeName === undefined ? isSelected(nodeSelector, node) : nodeName === node.metadata.name;
}

function matches({ classes }: Scenario, request: Tree, { slice, device }: Published): boolean {
  const [, ...ofClass] = classes.find(({ metadata }) => metadata.name === request.deviceClassName).spec.selectors;
  return [...ofClass, ...(request.selectors ?? [])].every(({ cel }) =>
    TESTS.get(cel.expression.replaceAll(slice.driver, 'D'))!(device),
  );
}

function isTolerated({ rules }: Scenario, { tolerations = [] }: Tree, { slice, device }: Published): boolean {
  const ofRules = rules
    .filter(({ spec: { deviceSelector: one } }) => one.pool === slice.pool.name || one.device === device.name)
    .map(({ spec }) => spec.taint);
  return [...(device.taints ?? []), ...ofRules].every(
    ({ effect }) => effect === 'None' || tolerations.some((one: Tree) => one.effect === effect),
  );
}

function isValidShare(request: Tree, result: Tree, { device }: Published): boolean {
  const { value, requestPolicy: policy } = device.capacity.memory;
  const asked = request.capacity?.requests.memory;
  if (!device.allowMultipleAllocations) return result.shareID === undefined && amount(asked ?? '0') <= amount(value);
  const got = amount(result.consumedCapacity.memory);
  if (asked === undefined || policy === undefined) return got === amount(asked ?? policy?.default ?? value);
  const allowed = (policy.validValues ?? ['4Gi', '8Gi', '12Gi', '16Gi']).map(amount);
  return result.shareID !== undefined && got === allowed.find((one: number) => one >= amount(asked));
}

function* requestFaults(scenario: Scenario, claim: Tree, node: Tree): Generator<string> {
  const usable = usableDevices(scenario);
  const { results } = claim.status.allocation.devices;
  for (const { name, exactly, firstAvailable } of claim.spec.devices.requests) {
    const own = results.filter(({ request }: Tree) => request.split('/')[0] === name);
    const request = exactly ?? firstAvailable.find((one: Tree) => `${name}/${one.name}` === own[0]?.request);
    if (new Set(own.map((one: Tree) => one.request)).size !== 1) yield `${name} has no result, or mixes subrequests`;
    else if (new Set(own.map(idOf)).size !== (request.count ?? own.length)) yield `${name} has the wrong count`;
    else if (request.allocationMode === 'All' && request.capacity === undefined) {
      const left = [...usable].filter(
        ([id, one]) => !own.map(idOf).includes(id) && !one.device.allowMultipleAllocations,
      );
      if (left.some(([, one]) => reaches(node, one) && matches(scenario, request, one))) yield `${name} lacks a device`;
    }
    for (const result of own) {
      const found = usable.get(idOf(result));
      if (found === undefined) yield `${idOf(result)} is not usable`;
      else if (!reaches(node, found)) yield `${idOf(result)} is out of reach`;
      else if (!matches(scenario, request, found)) yield `${idOf(result)} does not match ${name}`;
      else if (!isTolerated(scenario, request, found)) yield `${idOf(result)} is tainted`;
      else if (!isValidShare(request, result, found)) yield `${idOf(result)} has the wrong share`;
      else if (result.adminAccess !== request.adminAccess) yield `${idOf(result)} has the wrong access`;
      else if (
        scenario.nodes.some((one) => isSelected(claim.status.allocation.nodeSelector, one) && !reaches(one, found))
      )
        yield `${idOf(result)} is out of reach of a node that the allocation selects`;
    }
  }
  for (const { requests = [], matchAttribute, distinctAttribute } of claim.spec.devices.constraints ?? []) {
    const attribute = (matchAttribute ?? distinctAttribute).split('/')[1];
    const values = results
      .filter(
        ({ request }: Tree) =>
          requests.length === 0 || [request, request.split('/')[0]].some((one) => requests.includes(one)),
      )
      .map((result: Tree) => JSON.stringify(usable.get(idOf(result))?.device.attributes[attribute]));
    const expected = matchAttribute ? Math.min(1, values.length) : values.length;
    if (values.includes(undefined) || new Set(values).size !== expected) yield `the constraint on ${attribute} fails`;
  }
}

/** The devices that more than one of these claims hold, other than as shares or for admin access. */
export function allocatedTwice(claims: readonly Tree[]): string[] {
  const results = claims.flatMap(({ status }) => status?.allocation?.devices.results ?? []);
  return [
    ...Map.groupBy(
      results.filter(({ adminAccess }) => !adminAccess),
      idOf,
    ),
  ]
    .filter(([, uses]) => uses.length > 1 && uses.some(({ shareID }) => shareID === undefined))
    .map(([id]) => `${id} is allocated twice`);
}

function* sharingFaults(scenario: Scenario, claims: readonly Tree[]): Generator<string> {
  const usable = usableDevices(scenario);
  const results = claims.flatMap(({ status }) => status.allocation.devices.results).filter((one) => !one.adminAccess);
  const uses = Map.groupBy(results, idOf);
  for (const [id, all] of uses) {
    const consumed = sum(all.map(({ consumedCapacity }) => amount(consumedCapacity?.memory ?? '0')));
    if (consumed > amount(usable.get(id)?.device.capacity.memory.value ?? '0')) yield `${id} is over its capacity`;
  }
  for (const { spec } of scenario.slices.filter((one) => one.spec.sharedCounters)) {
    const used = [...uses.keys()].map((id) => usable.get(id)).filter((one) => one?.slice.pool.name === spec.pool.name);
    const consumed = used.flatMap((one) => one!.device.consumesCounters);
    for (const { name, counters } of spec.sharedCounters)
      for (const [counter, { value }] of Object.entries<Tree>(counters)) {
        const amounts = consumed.filter((one) => one.counterSet === name).map((one) => one.counters[counter]?.value);
        if (sum(amounts.map((one) => amount(one ?? '0'))) > amount(value))
          yield `${spec.pool.name} is over its counter`;
      }
  }
}

/** `claims` and `pods` are the stored objects of the scenario's namespace. */
export function faultsOf(scenario: Scenario, claims: readonly Tree[], pods: readonly Tree[]): string[] {
  const allocated = claims.filter(({ status }) => status?.allocation !== undefined);
  const faults = [...allocatedTwice(allocated), ...sharingFaults(scenario, allocated)];
  for (const { metadata, spec, status } of pods.filter((pod) => pod.spec.nodeName !== undefined)) {
    const node = scenario.nodes.find((one) => one.metadata.name === spec.nodeName);
    const wantsExtended = spec.containers[0].resources.limits !== undefined;
    const references = [...(spec.resourceClaims ?? []), ...(wantsExtended ? [status.extendedResourceClaimStatus] : [])];
    for (const name of references.map((one) => one?.resourceClaimName)) {
      const claim = allocated.find((one) => one.metadata.name === name);
      if (!claim?.status.reservedFor?.some(({ uid }: Tree) => uid === metadata.uid))
        faults.push(`${name} is not reserved for ${metadata.name}`);
      else if (!isSelected(claim.status.allocation.nodeSelector, node))
        faults.push(`${name} is not on ${spec.nodeName}`);
      // A shared claim has all the devices of the node where it was allocated.
      else if (claim.status.reservedFor[0].uid === metadata.uid)
        faults.push(...requestFaults(scenario, claim, node).map((fault) => `${name}: ${fault}`));
    }
  }
  return faults;
}

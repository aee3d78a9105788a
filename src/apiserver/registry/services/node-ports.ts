import type { KubeObject } from '../../../machinery/api/object.ts';
import { internalError, plainError, type StatusError } from '../../../machinery/status/status.ts';
import { firstByKey } from '../../../util/lists.ts';
import { includesPort, type PortRange, portRangeText } from '../../config/fields/network.ts';
import { portKey } from '../../resources/keys.ts';
import type { Allocation } from './allocation.ts';
import {
  allocatesNodePorts,
  needsHealthCheckPort,
  needsNodePort,
  nodePortOf,
  portsOf,
  type ServiceSpec,
  specOf,
} from './fields.ts';
import { fromRandomStart, staticBand } from './ranges.ts';

/** A dry run counts up from here, whatever the range. */
const DRY_RUN_BASE = 32768;
/** Ports that are tried from a random start before the whole range is swept. */
const NEARBY = 8;
const TAKEN = 'provided port is already allocated';

/** Makes the error for what stands in the way of a port. */
type Refuse = (why: string) => StatusError;

function* bothBands(first: bigint, dynamic: bigint, last: bigint): Generator<bigint> {
  yield* fromRandomStart(dynamic, last);
  yield* fromRandomStart(first, dynamic - 1n);
}

/** Takes node ports for one write, none of them twice. */
export class PortAllocator {
  readonly #allocation: Allocation;
  readonly #range: PortRange;
  readonly #chosen = new Set<number>();
  #taken: Set<string> | undefined;
  #highest: number | undefined;
  /** Continues from call to call, so that a write passes each port once. */
  #sweep: Iterator<bigint> | undefined;

  constructor(allocation: Allocation, range: PortRange) {
    this.#range = range;
    this.#allocation = allocation;
  }

  async #isTaken(port: number): Promise<boolean> {
    this.#taken ??= await this.#allocation.takenPorts();
    return this.#chosen.has(port) || this.#taken.has(String(port));
  }

  /** Takes that port. Throws what `refuse` makes when it cannot be had; a dry run does not mind the range. */
  async take(port: number, refuse: Refuse): Promise<void> {
    const { dryRun } = this.#allocation;
    if (!dryRun && !includesPort(this.#range, port))
      throw refuse(
        `provided port is not in the valid range. The range of valid ports is ${portRangeText(this.#range)}`,
      );
    if (this.#chosen.has(port) || (await this.#allocation.isTaken(portKey(port)))) throw refuse(TAKEN);
    this.#choose(port);
    this.#allocation.takePort(port, refuse(TAKEN));
  }

  /** Takes a port that no one has; a dry run makes up the one after those of this write, or one beyond the range. */
  async next(purpose = 'nodePort'): Promise<number> {
    const port = this.#allocation.dryRun ? (this.#highest ?? DRY_RUN_BASE) + 1 : await this.#free(purpose);
    this.#choose(port);
    this.#allocation.takePort(port, undefined);
    return port;
  }

  #choose(port: number): void {
    this.#chosen.add(port);
    this.#highest = Math.max(this.#highest ?? port, port);
  }

  async #free(purpose: string): Promise<number> {
    const { first, last } = this.#range;
    const dynamic = BigInt(first + staticBand(last - first + 1, 32, 128));
    const nearby = fromRandomStart(dynamic, BigInt(last)).take(NEARBY);
    this.#sweep ??= bothBands(BigInt(first), dynamic, BigInt(last));
    for (const ports of [nearby, this.#sweep])
      for (let next = ports.next(); !next.done; next = ports.next())
        if (next.value > 0n && !(await this.#isTaken(Number(next.value)))) return Number(next.value);
    throw internalError(`failed to allocate a ${purpose}: range is full`);
  }
}

/** Ports of the same number, for TCP and UDP for example, get the same node port. */
async function takeNew(ports: PortAllocator, spec: ServiceSpec, refuse: (index: number, port: number) => Refuse) {
  const given = new Map<unknown, number>();
  const requested = firstByKey(
    portsOf(spec).filter((port) => nodePortOf(port) !== 0),
    ({ port }) => port,
  );
  for (const [i, port] of portsOf(spec).entries()) {
    const own = nodePortOf(port);
    if (own === 0 && !allocatesNodePorts(spec)) continue;
    const before = given.get(port.port);
    if (before !== undefined) {
      if (own === 0) port.nodePort = before;
      else if (own !== before) await ports.take(own, refuse(i, own));
      continue;
    }
    const asked = requested.get(port.port);
    if (asked !== undefined) {
      port.nodePort = nodePortOf(asked);
      await ports.take(nodePortOf(port), refuse(i, nodePortOf(port)));
    } else port.nodePort = await ports.next();
    given.set(port.port, nodePortOf(port));
  }
}

/** What the service has already is not taken again. */
async function takeMore(
  ports: PortAllocator,
  spec: ServiceSpec,
  old: ServiceSpec,
  refuse: (index: number, port: number) => Refuse,
) {
  const held = new Set(portsOf(old).map(nodePortOf));
  const pairs = new Set<string>();
  for (const [i, port] of portsOf(spec).entries()) {
    const own = nodePortOf(port);
    if (own === 0 && !allocatesNodePorts(spec)) continue;
    if (own === 0) port.nodePort = await ports.next();
    else if (!held.has(own)) {
      await ports.take(own, refuse(i, own));
      held.add(own);
    }
    const pair = `${port.protocol} ${nodePortOf(port)}`;
    if (pairs.has(pair)) throw plainError(`duplicate nodePort: {${pair}}`);
    pairs.add(pair);
  }
}

/**
 * Gives a service its node ports and the port of its health check, in place. `refuse` makes the error for the port at
 * an index, `old` is what the service was.
 */
export async function allocatePorts(
  ports: PortAllocator,
  service: KubeObject,
  old: ServiceSpec | undefined,
  refuse: (index: number, port: number) => Refuse,
): Promise<void> {
  const spec = specOf(service);
  if (needsNodePort(spec)) {
    await (old === undefined ? takeNew(ports, spec, refuse) : takeMore(ports, spec, old, refuse));
  }
  if (!needsHealthCheckPort(spec) || (old !== undefined && needsHealthCheckPort(old))) return;
  const asked = spec.healthCheckNodePort ?? 0;
  if (asked === 0) spec.healthCheckNodePort = await ports.next('HealthCheck NodePort 0');
  else {
    const failed = `failed to allocate requested HealthCheck NodePort ${asked}`;
    await ports.take(asked, (why) => internalError(`${failed}: ${why}`));
  }
}

/** All node ports that a service has. */
export function nodePortsOf(spec: ServiceSpec): number[] {
  const ports = needsNodePort(spec) ? portsOf(spec).map(nodePortOf) : [];
  if (needsHealthCheckPort(spec)) ports.push(spec.healthCheckNodePort ?? 0);
  return [...new Set(ports)].filter((port) => port !== 0);
}

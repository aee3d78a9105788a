import type { Bindings } from '../../../src/protocol/bindings.ts';
import { deployedPlacement, type Location, locationOf } from '../../../src/protocol/groups/placement.ts';
import { logLimited } from '../../../src/protocol/platform-errors.ts';
import {
  GENERATION_HEADER,
  GENERATION_KEY,
  type Generation,
  inGeneration,
  parseGeneration,
  putGeneration,
} from '../../../src/protocol/services/loops-generation.ts';
import { loopsName, loopsObject } from '../../../src/protocol/services/loops-object.ts';
import { telemetryClient } from '../../../src/protocol/services/telemetry.ts';
import { encodeProposal, proposalId } from '../../../src/protocol/storage/commands.ts';
import { firstLayout } from '../../../src/protocol/storage/layout.ts';
import { decodeRecord } from '../../../src/protocol/storage/records.ts';
import { within } from '../../../src/protocol/within.ts';
import { elapsedSince } from '../../../src/util/elapsed.ts';
import type { Driver } from '../driver/driver.ts';

const TIMEOUT_MS = 5_000;
const LOST_REGION_MS = 2_000;
/**
 * A generation stays for this long, unless its region fails or leaves the cluster. If the work is what takes the object
 * down, a successor would fail too, and this one needs the time to set that work aside.
 */
const TENURE_MS = 600_000;

export function generationIn({ state }: Pick<Driver, 'state'>): Generation {
  const record = state.get(GENERATION_KEY)?.record;
  return parseGeneration(record && decodeRecord(record));
}

interface Places {
  own?: Location;
  controllers?: Location;
  wanted: Location[];
  /** Of the peers that respond. */
  reached: (Location | undefined)[];
}

export interface Member {
  tenant: string;
  /** Absent: `main`, the only one that replaces the controllers. The others have a copy of its record. */
  shard?: string;
  id: number;
  driver: Pick<Driver, 'state' | 'layout' | 'isLeader' | 'propose' | 'roundTrips'>;
  /** The replica's clock. */
  now(): number;
  /** Whether all replicas run on one machine, whatever their locations say. */
  together: boolean;
}

/** How a leader reaches its cluster's controllers, and replaces them and the Telemetry object by new ones beside itself. */
export class LoopsLink {
  /** As of the last notification: whether this leader reached other replicas, but none where the controllers are. */
  isRegionLost = false;
  readonly #env: Bindings;
  readonly #member: Member;
  /** A number whose object did not respond may have been placed in a region that is lost now. */
  #skips = false;
  #checksTelemetry = false;

  constructor(env: Bindings, member: Member) {
    [this.#env, this.#member] = [env, member];
  }

  /** Notifications fail from now on until the Telemetry object responds. */
  suspectTelemetry(): void {
    this.#checksTelemetry = this.#env.TELEMETRY !== undefined;
  }

  get #side(): string | undefined {
    return this.#member.shard === 'main' ? undefined : this.#member.shard;
  }

  #checkRegion(generation: Generation): void {
    const { own, controllers, reached } = this.#places(generation);
    this.isRegionLost = controllers !== own && reached.length > 0 && !reached.includes(controllers);
  }

  /** Throws if the controllers cannot work. Returns whether they should move to this leader. */
  async notify(query: string): Promise<boolean> {
    const generation = generationIn(this.#member.driver);
    this.#checkRegion(generation);
    const calls = Promise.all([
      this.#post(generation.number, `poke${query}${this.#side ? `${query ? '&' : '?'}shard=${this.#side}` : ''}`),
      this.#checksTelemetry && this.#callTelemetry(generation.number),
    ]);
    const timeoutMs = this.isRegionLost ? LOST_REGION_MS : Infinity;
    const [response] = await within(timeoutMs, calls).finally(() => this.#checkRegion(generation));
    if (response?.ok === false) throw new Error(`status ${response.status}`);
    // An object of an earlier release would go on writing beside its successor.
    return response?.headers.has(GENERATION_HEADER) === true && this.#isMisplaced(generation);
  }

  /** Returns whether another generation is in force now. */
  async replace(reason: string): Promise<boolean> {
    const { driver, tenant } = this.#member;
    const current = generationIn(driver);
    const { own: location } = this.#places(current);
    if (this.#side || !driver.isLeader || (location === current.location && isYoung(current))) return false;
    const next = { number: current.number + (this.#skips ? 2 : 1), location, startedAt: Date.now() };
    this.#skips = !this.#skips;
    // An earlier release takes this for a notification, and responds with 202.
    if ((await this.#post(next.number, 'ready', location))?.status !== 204) return false;
    await this.#callTelemetry(next.number, location);
    this.#skips = false;
    const id = proposalId(
      Math.max(this.#member.now(), driver.state.scalars.time),
      crypto.getRandomValues(new Uint8Array(8)),
    );
    const batch = { conditions: [inGeneration(current.number)], operations: [putGeneration(next)] };
    const { type } = await within(TIMEOUT_MS, driver.propose(encodeProposal(id, batch, undefined), 0));
    if (type === 'done') logLimited('controllers', `${tenant} starts generation ${next.number}: ${reason}`, 'warn');
    return generationIn(driver).number !== current.number;
  }

  /** The first call fixes the object's location. */
  async #callTelemetry(generation: number, location?: Location): Promise<void> {
    await telemetryClient(this.#env, this.#member.tenant, () => ({ instance: generation, location }))?.activity();
    this.#checksTelemetry = false;
  }

  #isMisplaced(generation: Generation): boolean {
    const { own, controllers, wanted } = this.#places(generation);
    if (controllers === undefined || own === undefined || !wanted.includes(own)) return false;
    return !wanted.includes(controllers) || (own === wanted[0] && own !== controllers && !isYoung(generation));
  }

  /** The first generation is where the first replica was. */
  #places({ location }: Generation): Places {
    const { driver, tenant, id, together } = this.#member;
    const placement = deployedPlacement(this.#env, tenant);
    const layout = driver.layout.current ?? (placement && firstLayout(placement, id));
    if (layout === undefined || together) return { wanted: [], reached: [] };
    const { locations } = layout;
    const reached = driver.roundTrips.list().map((peer) => locations[peer.id] ?? locationOf(layout.placement, peer.id));
    return { own: locations[id], controllers: location ?? locations[1], wanted: layout.placement.locations, reached };
  }

  /** Undefined in a process that reaches no controllers. */
  async #post(generation: number, path: string, location?: Location): Promise<Response | undefined> {
    const { tenant } = this.#member;
    const call =
      loopsObject(this.#env, tenant, generation, location)?.fetch(`http://loops/${path}`, { method: 'POST' }) ??
      this.#env.LOOPS_GATEWAY?.fetch(`http://loops/${loopsName(tenant, generation)}/${path}`, { method: 'POST' });
    const response = call && (await within(TIMEOUT_MS, call));
    await response?.body?.cancel();
    return response;
  }
}

const isYoung = ({ startedAt }: Generation): boolean => elapsedSince(startedAt) < TENURE_MS;

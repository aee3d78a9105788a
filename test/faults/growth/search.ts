/** Grows one case and judges its cost. */
import { type Cost, isTooLarge, type Mode, type Step } from './protocol.ts';
import type { Subject } from './subject.ts';

export const MIB: number = 1 << 20;
export const BODY_LIMIT: number = 3 * MIB;
const CPU_LIMIT_MS = 1_000;
const MEMORY_LIMIT = 48 * MIB;
/** A cost grows faster than its input if it grows this many times as much. Quadratic growth gives 10. */
const EXCESS = 3.5;
/** Smaller costs are too noisy for a ratio. */
const CPU_FLOOR_MS = 150;
const MEMORY_FLOOR = 24 * MIB;
const BODY_COPIES = 5;
const STOP_AFTER_MS = 1_500;
/** The calibration workload on a machine for which the CPU limit holds as it is. Slower ones get more. */
const REFERENCE_MS = 20;
const SMALLEST_BYTES = 200;
/** A screened case ends at this size unless it has begun to cost more than an empty request. */
const SCREEN_BYTES = 20_000;
const SCREEN_MS = 2;

export interface Case {
  /** `PLACE | FILLER | ROUTE`. */
  id: string;
  /** The steps for `n` repetitions. */
  steps(n: number): Step[];
  /** The most bytes of a step; by default the limit of a request body. */
  limit?: number;
  /** The most repetitions, if the limit does not bound them. */
  most?: number;
  /** The fewest bytes worth trying. */
  smallest?: number;
  /** Whether it may end early. Another case takes its place to the limit. */
  screened?: boolean;
  /** The input is a program, whose work need not be linear. Only the limits apply. */
  isProgram?: boolean;
  /** It needs the target with controllers. That holds all they write, so memory counts only if it runs out. */
  settles?: boolean;
}

export interface Finding {
  resource: 'CPU' | 'memory';
  kind: 'over the limit' | 'faster than the input';
  step: string;
  /** Measurements, and where the time went. */
  detail: string;
}

export interface Options {
  /** Caps the limit of every case. */
  maxBytes?: number;
  /** Reports suspects after fewer repetitions, which is faster and may be wrong. */
  hasty?: boolean;
  onTrial?: (n: number, steps: readonly Step[], costs: readonly Cost[]) => void;
}

interface Rung {
  n: number;
  steps: Step[];
  costs: Cost[];
}

const sizeOfStep = ({ body = '', path = '', headers = {} }: Step): number =>
  Buffer.byteLength(body) + path.length + Object.entries(headers).flat().join('').length;
export const sizeOf = (steps: readonly Step[]): number => Math.max(...steps.map(sizeOfStep));

/** Repetitions that rise tenfold and end just below the limit. */
export function ladder(
  { steps, limit = BODY_LIMIT, most = Infinity, smallest = SMALLEST_BYTES }: Case,
  maxBytes = Infinity,
): number[] {
  const [before, after] = [steps(100).map(sizeOfStep), steps(200).map(sizeOfStep)];
  const small = Math.max(...before);
  // The step that grows fastest need not be the largest yet.
  const unit = Math.max(...after.map((size, i) => size - (before[i] ?? 0))) / 100;
  const top = Math.min(most, Math.floor((0.98 * Math.min(limit, maxBytes) - small) / Math.max(unit, 1e-9)));
  const rungs = [Math.max(top, 1)];
  const goesOn = (n: number): boolean => n >= 10 && (top === most || (n / 10) * unit >= smallest);
  while (goesOn(rungs[0]!)) rungs.unshift(Math.floor(rungs[0]! / 10));
  return rungs;
}

function judge(
  cost: number,
  before: number,
  growth: number,
  limit: number,
  floor: number,
  peak = cost,
): Finding['kind'] | undefined {
  if (cost > floor && cost > EXCESS * growth * before) return 'faster than the input';
  return peak > limit ? 'over the limit' : undefined;
}

/** A step that was refused earlier did different work. So did one that met a size limit, where controllers retry. */
const isSameWork = (a: Cost, b: Cost): boolean => a.status === b.status && isTooLarge(a.error) === isTooLarge(b.error);

const slownessOf = async (subject: Subject): Promise<number> => Math.max(1, (await subject.calibrate()) / REFERENCE_MS);

/** A stopped step ends the trial. If only this machine's speed stopped it, that would hide the steps after it. */
async function firstTrial(subject: Subject, steps: readonly Step[]): Promise<Cost[]> {
  const costs = await subject.trial(steps, STOP_AFTER_MS);
  if (costs.at(-1)!.status !== 0 || costs.length === steps.length) return costs;
  return subject.trial(steps, STOP_AFTER_MS * (await slownessOf(subject)));
}

/** Measures step `index` of a rung again. A suspicion becomes a finding only if every repetition bears it out. */
class Suspect {
  readonly #subject: Subject;
  readonly #rung: Rung;
  readonly #below: Rung | undefined;
  readonly #index: number;

  constructor(subject: Subject, rung: Rung, below: Rung | undefined, index: number) {
    this.#subject = subject;
    this.#rung = rung;
    const [cost, before] = [rung.costs[index]!, below?.costs[index]];
    this.#below = cost.status === 0 || (before !== undefined && isSameWork(before, cost)) ? below : undefined;
    this.#index = index;
  }

  async cpu(hasty: boolean): Promise<Finding | undefined> {
    const first = this.#rung.costs[this.#index]!;
    const before = this.#below?.costs[this.#index]?.cpuMs ?? Infinity;
    let stall = first.stallMs ?? Infinity;
    const verdict = (ms: number, slowness: number): Finding['kind'] | undefined =>
      judge(ms, before, this.#growth, CPU_LIMIT_MS * slowness, CPU_FLOOR_MS * slowness, Math.min(ms, stall));
    if (verdict(first.cpuMs, 1) === undefined) return undefined;
    const slowness = hasty ? 1 : await slownessOf(this.#subject);
    let least = first.status === 0 && !hasty ? Infinity : first.cpuMs;
    let hotSpot: string | undefined;
    const modes: Mode[] = hasty ? (first.status === 0 ? [] : ['profile']) : ['screen', 'profile'];
    for (const mode of modes) {
      if (verdict(least, slowness) === undefined) return undefined;
      const again = await this.#repeat(this.#rung, mode, slowness);
      least = Math.min(least, again.cpuMs);
      stall = Math.min(stall, again.stallMs ?? Infinity);
      hotSpot = again.hotSpot;
      if (again.status === 0) break;
    }
    const kind = verdict(least, slowness);
    if (kind === undefined) return undefined;
    hotSpot ||= (await this.#repeat(this.#rung, 'profile', await slownessOf(this.#subject))).hotSpot;
    const shown = (ms: number): string => `${ms.toFixed(0)} ms${ms >= STOP_AFTER_MS * slowness ? ' or more' : ''}`;
    if (stall < Infinity) hotSpot = `${stall.toFixed(0)} ms without yielding; ${hotSpot ?? ''}`;
    return this.#finding('CPU', kind, shown, before, least, hotSpot);
  }

  async memory(hasty: boolean, isScreened: boolean): Promise<Finding | undefined> {
    const estimate = isScreened ? this.#rung.costs[this.#index]!.bytes : Infinity;
    // Screening counts garbage, so it can only clear a step.
    // It also misses what a collection during the step has freed, such as the copies that any request makes of its body.
    const copies = this.#below === undefined ? 0 : BODY_COPIES * sizeOf(this.#below.steps);
    const screened = Math.max(this.#below?.costs[this.#index]?.bytes ?? Infinity, copies, MIB / 4);
    if (judge(estimate, screened, this.#growth, MEMORY_LIMIT, MEMORY_FLOOR) === undefined) return undefined;
    const live = async (rung: Rung): Promise<number> => (await this.#repeat(rung, 'memory', 40)).bytes;
    const first = await live(this.#rung);
    if (judge(first, screened, this.#growth, MEMORY_LIMIT, MEMORY_FLOOR) === undefined) return undefined;
    const least = hasty ? first : Math.min(first, await live(this.#rung));
    const kind = judge(least, screened, this.#growth, MEMORY_LIMIT, MEMORY_FLOOR);
    if (kind === undefined) return undefined;
    const { hotSpot } = await this.#repeat(this.#rung, 'profile', 1);
    return this.#finding('memory', kind, (bytes) => `${(bytes / MIB).toFixed(0)} MiB`, screened, least, hotSpot);
  }

  get #growth(): number {
    const below = this.#below ?? this.#rung;
    return Math.max(this.#rung.n / below.n, sizeOf(this.#rung.steps) / sizeOf(below.steps));
  }

  async #repeat({ steps }: Rung, mode: Mode, slowness: number): Promise<Cost> {
    const costs = await this.#subject.trial(steps.slice(0, this.#index + 1), STOP_AFTER_MS * slowness, mode);
    return costs[this.#index] ?? { status: 0, cpuMs: 0, bytes: 0 };
  }

  #finding(
    resource: Finding['resource'],
    kind: Finding['kind'],
    shown: (cost: number) => string,
    before: number,
    cost: number,
    hotSpot = '',
  ): Finding {
    const at = ({ n, steps }: Rung, value: number): string => `n=${n} (${sizeOf(steps)} bytes): ${shown(value)}`;
    const parts = [
      ...(this.#below && before < Infinity ? [at(this.#below, before)] : []),
      at(this.#rung, cost),
      `status ${this.#rung.costs[this.#index]!.status}`,
      hotSpot,
    ];
    return { resource, kind, step: this.#rung.steps[this.#index]!.name, detail: parts.join('; ') };
  }
}

function isFlat({ steps, costs }: Rung, below: Rung | undefined): boolean {
  if (below === undefined || sizeOf(steps) < SCREEN_BYTES) return false;
  return costs.every(
    ({ cpuMs }, i) => cpuMs < (below.costs[i]?.cpuMs ?? 0) + SCREEN_MS * (sizeOf(steps) / SCREEN_BYTES),
  );
}

/** Returns the findings of the first step that has any. */
export async function grow(subject: Subject, grown: Case, options: Options = {}): Promise<Finding[]> {
  const { hasty = false } = options;
  let below: Rung | undefined;
  for (const n of ladder(grown, options.maxBytes)) {
    const steps = grown.steps(n);
    if (sizeOf(steps) > (grown.limit ?? BODY_LIMIT)) break;
    const rung = { n, steps, costs: await firstTrial(subject, steps) };
    options.onTrial?.(n, steps, rung.costs);
    if (
      below === undefined &&
      rung.costs.at(-1)!.isUnfinished &&
      (await subject.trial(grown.steps(2), STOP_AFTER_MS)).at(-1)!.isUnfinished
    )
      return [
        {
          resource: 'CPU',
          kind: 'over the limit',
          step: 'settle',
          detail: 'the controllers do not settle, even for n=2',
        },
      ];
    for (const index of rung.costs.keys()) {
      const suspect = new Suspect(subject, rung, grown.isProgram ? undefined : below, index);
      const cpu = await suspect.cpu(hasty);
      const isStopped = rung.costs[index]!.status === 0;
      const skipsMemory = (hasty && cpu) || (grown.settles && !isStopped);
      // A stopped step reports no memory, and on a slow machine its CPU time may still be within the limit.
      const isScreened = !isStopped || cpu !== undefined || grown.settles === true;
      const memory = skipsMemory ? undefined : await suspect.memory(hasty, isScreened);
      const findings = [cpu, memory].filter((finding) => finding !== undefined);
      if (findings.length > 0) return findings;
    }
    if (grown.screened && isFlat(rung, below)) break;
    const { status, isUnfinished } = rung.costs.at(-1)!;
    // No controller would see a larger object either.
    if (isUnfinished || (grown.settles && status === 422)) break;
    below = rung;
  }
  return [];
}

/** Which outages a seed has, and how each is caused. */
import type { Location } from '../../../src/protocol/groups/placement.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import type { Fault } from '../rig/model.ts';
import { DEFAULT_REGIONS } from '../rig/platform/index.ts';
import type { Rig } from '../rig/rig.ts';

const SINGLE_CLASSES = ['ControlLoops', 'Telemetry', 'Tunnel'];
const NETWORK_KINDS = ['silent', 'refusing', 'slow'] as const;
const KINDS = [...NETWORK_KINDS, 'emptied', 'damaged'] as const;

export interface Outage {
  name: string;
  /** Absent: everything in the region. */
  className?: string;
  region: Location;
  /** Where the users are. */
  survivor: Location;
  kind: (typeof KINDS)[number];
  isBusy: boolean;
  isBrief: boolean;
  /** Those of `team`. */
  shards: string[];
  /** For replicas: whether Workers still reach them. */
  sparesWorkers?: boolean;
  random(): number;
}

type Target = Pick<Outage, 'className' | 'sparesWorkers'> & { label: string; regions: readonly Location[] };

const TARGETS: Target[] = [
  ...DEFAULT_REGIONS.map((region) => ({ label: 'all', regions: [region] })),
  { label: 'Replica', className: 'Replica', regions: DEFAULT_REGIONS },
  ...SINGLE_CLASSES.map((className) => ({ label: className, className, regions: DEFAULT_REGIONS.slice(0, 1) })),
  ...DEFAULT_REGIONS.map((region) => ({
    label: 'peers',
    className: 'Replica',
    regions: [region],
    sparesWorkers: true,
  })),
];

/** Every target has every kind of fault. Four consecutive seeds give each of those every load and duration. */
export function plan(seed: number): Outage[] {
  return TARGETS.flatMap(({ label, regions, ...target }, row) =>
    (target.sparesWorkers ? NETWORK_KINDS : KINDS).map((kind, column) => {
      const random = seededRandom(seed * 1_000 + row * 10 + column);
      const pick = <T>(choices: readonly T[]) => choices[Math.floor(random() * choices.length)]!;
      const region = pick(regions);
      const survivor = pick(DEFAULT_REGIONS.filter((other) => other !== region));
      const variant = (seed + row + column) % 4;
      const [isBusy, isBrief] = [variant % 2 === 1, variant >= 2];
      const shards = (Math.floor(seed / 4) + row) % 2 === 0 ? ['events', 'leases'] : [];
      const name = `${seed} ${label} ${region} ${kind} ${isBusy ? 'busy' : 'hibernated'} ${isBrief ? 'brief' : 'long'}${shards.length > 0 ? ' sharded' : ''}`;
      return { ...target, name, region, survivor, kind, isBusy, isBrief, shards, random };
    }),
  );
}

export async function strike(rig: Rig, { className, region, kind, sparesWorkers }: Outage): Promise<void> {
  const ofClass = rig.objects().filter((object) => object.className === (className ?? object.className));
  const names = ofClass.filter((object) => object.region === region).map(({ name }) => name);
  if (names.length === 0) throw new Error('the fault has no victim');
  if (kind === 'emptied') return void (await Promise.all(names.map((name) => rig.empty(name))));
  if (kind === 'damaged') return rig.configure({ damaged: names });
  const fault: Fault = { kind: kind === 'refusing' ? 'retryable' : kind };
  if (className === undefined) return rig.configure({ faults: [{ ...fault, region }] });
  const callers = sparesWorkers ? ofClass.map(({ name }) => name) : [undefined];
  const around = (to: string) => [{ ...fault, from: to }, ...callers.map((from) => ({ ...fault, from, to }))];
  return rig.configure({ faults: names.flatMap(around) });
}

export const heal = (rig: Rig): Promise<void> => rig.configure({ faults: [], damaged: [] });

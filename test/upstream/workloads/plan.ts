/** What happens to the workload of a troubled seed. It follows from the seed alone. */
import type { Tree } from '../../e2e/api.ts';
import { Random } from '../../faults/random.ts';
import { type Change, create, patch, SPECS } from './changes.ts';
import type { Kind } from './mirror.ts';
import { randomSubject, type Subject } from './subjects.ts';
import {
  deleteSomePod,
  endPod,
  protectedPod,
  quota,
  raiseQuota,
  rejection,
  slowTermination,
  slowWrites,
  type Trouble,
  unreadyPod,
} from './trouble.ts';

export interface Plan {
  kind: Kind;
  /** The clusters settle after each. The first creates the workload, and the last ones end all trouble. */
  steps: Change[];
  /** Made in quick succession, while a node is lost. */
  rush: Change[];
}

class Planner {
  readonly #random: Random;
  readonly subject: Subject;
  /** In force, by sort. */
  readonly #troubles = new Map<string, Trouble>();
  #spec: Tree;
  /** The values that the last edit replaced. */
  #undo: Tree;
  #quota = 0;
  #mayFailPod = true;

  constructor(random: Random) {
    this.#random = random;
    this.subject = randomSubject(random);
    this.#spec = this.subject.spec;
  }

  creation(): Change {
    const { kind, spec } = this.subject;
    const companions: Kind[] = kind === 'deployment' && this.#random.below(3) === 0 ? ['service', 'budget'] : [];
    return {
      title: `create ${[kind, ...companions].join(', ')} ${JSON.stringify({ ...spec, template: undefined, volumeClaimTemplates: undefined })}`,
      spec,
      apply: (site) =>
        Promise.all([create(site, kind, spec), ...companions.map((one) => create(site, one, SPECS[one]))]),
    };
  }

  /** Trouble begins, an edit runs into it, more may happen, a second edit follows, and the trouble ends. */
  episode(): Change[] {
    const random = this.#random;
    const sometimes = (draw: () => Change): Change[] => (random.below(3) === 0 ? [draw()] : []);
    const changes = [this.#begin(), this.edit(), ...sometimes(() => this.#begin())];
    if (this.subject.kind === 'job') changes.push(endPod(random, 'Succeeded'));
    if (this.#mayFailPod) changes.push(...sometimes(() => this.#failPod()));
    if (this.#troubles.has('quota')) changes.push(raiseQuota(++this.#quota));
    changes.push(random.below(3) > 0 && this.subject.kind !== 'job' ? this.#revert() : this.edit());
    while (this.#troubles.size > 0) changes.push(this.#end());
    return changes;
  }

  edit(): Change {
    return this.#set(this.subject.edit(this.#spec));
  }

  /** Takes the last edit back. Mostly another field changes in the same write, as with a new release of a chart. */
  #revert(): Change {
    const undo = this.#undo;
    const others = Array.from({ length: this.#random.below(4) * 3 }, () => this.subject.edit(this.#spec));
    return this.#set({ ...others.find((one) => Object.keys(one).every((key) => !(key in undo))), ...undo });
  }

  #set(fields: Tree): Change {
    this.#undo = Object.fromEntries(Object.keys(fields).map((key) => [key, this.#spec[key] ?? false]));
    this.#spec = { ...this.#spec, ...fields };
    return patch(this.subject.kind, fields);
  }

  /** A Job waits twice as long after each failure, so it gets only one. */
  #failPod(): Change {
    this.#mayFailPod = this.subject.kind !== 'job';
    return this.#mayFailPod || this.#random.below(2) === 0
      ? deleteSomePod(this.#random)
      : endPod(this.#random, 'Failed');
  }

  #begin(): Change {
    const [random, { kind, targets, stopsEarly }] = [this.#random, this.subject];
    const setQuota = (): Trouble => {
      this.#quota = 1 + random.below(4);
      return quota(this.#quota);
    };
    const choices: [weight: number, sort: string, draw: () => Trouble][] = [
      [7, 'rejection', () => rejection(random, random.pick(targets))],
      [stopsEarly || kind === 'job' ? 0 : 3, 'protection', () => protectedPod(random)],
      [stopsEarly ? 0 : 2, 'quota', setQuota],
      [1, 'delay', () => slowWrites(random, random.pick(targets))],
      [1, 'events', () => rejection(random, 'create-events')],
      [kind === 'job' ? 0 : 3, 'probe', () => unreadyPod(random)],
      [3, 'termination', () => slowTermination],
    ];
    const open = choices.filter(([weight, sort]) => weight > 0 && !this.#troubles.has(sort));
    const [, sort, draw] = random.weighted(open.map((choice) => [choice[0], choice]));
    const trouble = draw();
    this.#troubles.set(sort, trouble);
    return trouble.begin;
  }

  #end(): Change {
    const [sort, { end }] = this.#random.pick([...this.#troubles]);
    this.#troubles.delete(sort);
    return end;
  }
}

/** It has whole episodes, and at least `length` steps. */
export function planOf(seed: number, length: number): Plan {
  const planner = new Planner(new Random(seed).fork());
  const { kind, last } = planner.subject;
  const steps = [planner.creation()];
  while (steps.length < length) steps.push(...planner.episode());
  return { kind, steps, rush: [planner.edit(), patch(kind, last)] };
}

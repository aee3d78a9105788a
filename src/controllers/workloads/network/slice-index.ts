/**
 * Finds the part of a Service's slices that its changes concern.
 *
 * A slice is settled once a plan has left it as it is, until it or one of its pods changes. Only what has been read counts,
 * never what was written, so a failed or lost write is planned again.
 */

import { familyOf } from '../../../apiserver/registry/services/ranges.ts';
import { mapOf, objects, size, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { increase, sum } from '../../../util/counts.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import type { Difference } from '../../runtime/view-snapshot.ts';
import type { StoredMember } from './members.ts';

/** Estimated heap sizes, with a name of 64 characters and a hash table that is half full. */
const BYTES = { index: 1_024, slice: 192, pod: 136 } as const;
/** To index or look up one endpoint. */
const INDEX_STEPS = 30;

/** What a plan has to look at. */
export interface Scope {
  /** By name, in order. Some are not members. */
  pods: string[];
  slices: ReadonlySet<KubeObject>;
}

const podsIn = (slice: KubeObject): Set<string> =>
  new Set(objects(slice.endpoints).map(({ targetRef }) => text(mapOf(targetRef).name)));

/** Slices are identified by their summaries, which a view replaces when they change. */
export class SliceIndex {
  /** By address type and pod. The pods that are in one slice only share its list. */
  readonly #holders = new Map<string, Map<string, readonly KubeObject[]>>();
  /** By address type. */
  readonly #sliceCounts = new Map<string, number>();
  /** The length of the lists that no pods share. */
  #duplicates = 0;
  #unsettledPods = new Set<string>();
  #unsettledSlices = new Set<KubeObject>();

  get bytes(): number {
    const held = sum(this.#holders.values().map(({ size }) => size));
    const slices = sum(this.#sliceCounts.values());
    return BYTES.index + BYTES.slice * slices + BYTES.pod * (held + this.#duplicates + this.#unsettledPods.size);
  }

  unsettle(pod: string): void {
    this.#unsettledPods.add(pod);
  }

  *follow(differences: readonly Difference<KubeObject>[]): Sliced<void> {
    for (const { before, after } of differences) {
      yield INDEX_STEPS * (size(before?.endpoints) + size(after?.endpoints));
      // Each pod of an unsettled slice is planned for that address type anyway.
      const staying = after && after.addressType === before?.addressType ? podsIn(after) : undefined;
      if (before !== undefined) yield* this.#remove(before, staying);
      if (after !== undefined) yield* this.#add(after);
    }
  }

  /** The unsettled slices, those that hold an unsettled pod or share one with another of these, and all their pods. */
  *scope(): Sliced<Scope> {
    const [pods, slices] = [new Set(this.#unsettledPods), new Set(this.#unsettledSlices)];
    yield INDEX_STEPS * pods.size;
    for (const holders of this.#holders.values())
      for (const pod of pods) for (const slice of holders.get(pod) ?? []) slices.add(slice);
    // The loop also visits the slices that it adds.
    for (const slice of slices) {
      yield INDEX_STEPS * size(slice.endpoints);
      const holders = this.#holdersFor(slice);
      for (const pod of podsIn(slice)) {
        pods.add(pod);
        const all = holders.get(pod)!;
        if (all.length > 1) yield all.length;
        for (const other of all) slices.add(other);
      }
    }
    return { pods: [...pods].sort(), slices };
  }

  /** The address types of the slices outside the scope. */
  typesOutside({ slices }: Scope): Set<string> {
    const counts = new Map(this.#sliceCounts);
    for (const slice of slices) increase(counts, text(slice.addressType), -1);
    return new Set(counts.keys());
  }

  /** A slice of this address type that lists the pod. If it is outside the scope, there is no other. */
  holderOf(addressType: string, pod: string): KubeObject | undefined {
    return this.#holders.get(addressType)?.get(pod)?.[0];
  }

  /** Whether some slice lists the member for each of these address types that it has. */
  lists({ addresses, targetRef }: StoredMember, families: readonly string[]): boolean {
    return addresses.map(familyOf).every((one) => !families.includes(one) || this.holderOf(one, targetRef.name));
  }

  /** Records a plan of the scope: the slices that it leaves as they are, and the pods that it must see again. */
  settle({ slices }: Scope, kept: readonly KubeObject[], pending: readonly string[]): void {
    this.#unsettledSlices = new Set(slices);
    for (const slice of kept) this.#unsettledSlices.delete(slice);
    this.#unsettledPods = new Set(pending);
  }

  *#add(slice: KubeObject): Sliced<void> {
    const [holders, alone] = [this.#holdersFor(slice), [slice]];
    for (const pod of podsIn(slice)) {
      const others = holders.get(pod);
      if (others !== undefined) {
        yield others.length;
        this.#duplicates++;
      }
      holders.set(pod, others ? [...others, slice] : alone);
    }
    this.#unsettledSlices.add(slice);
    increase(this.#sliceCounts, text(slice.addressType), 1);
  }

  *#remove(slice: KubeObject, staying: ReadonlySet<string> | undefined): Sliced<void> {
    const holders = this.#holdersFor(slice);
    for (const pod of podsIn(slice)) {
      const all = holders.get(pod)!;
      if (all.length === 1) holders.delete(pod);
      else {
        yield all.length;
        this.#duplicates--;
        holders.set(pod, all.toSpliced(all.indexOf(slice), 1));
      }
      if (!staying?.has(pod)) this.unsettle(pod);
    }
    this.#unsettledSlices.delete(slice);
    increase(this.#sliceCounts, text(slice.addressType), -1);
  }

  #holdersFor(slice: KubeObject): Map<string, readonly KubeObject[]> {
    const addressType = text(slice.addressType);
    if (!this.#holders.has(addressType)) this.#holders.set(addressType, new Map());
    return this.#holders.get(addressType)!;
  }
}

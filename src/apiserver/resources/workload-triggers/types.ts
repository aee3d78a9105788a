import type { KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { compareText } from '../../../util/go-strings.ts';
import type { Config } from '../../config/index.ts';
import type { Change, Triggered } from '../change.ts';

export interface WorkloadChange extends Change {
  config: Config;
  /** Of a custom resource that has the scale subresource. */
  scale?: NonNullable<Resource['custom']>['scale'] | undefined;
}

/** By `GROUP/KIND`. Every item is a billed row, so a write that changes nothing for a controller must make none. */
export type Triggers = Readonly<Record<string, (change: WorkloadChange) => Triggered>>;

/** An item about whatever selects these labels. Replicas of one template share it. */
export const labelSubject = ({ metadata }: KubeObject): string =>
  `${metadata.namespace}/${JSON.stringify(Object.entries(metadata.labels ?? {}).sort(([a], [b]) => compareText(a, b)))}`;

export function parseLabelSubject(subject: string): { namespace: string; labels: Record<string, string> } {
  const slash = subject.indexOf('/');
  return { namespace: subject.slice(0, slash), labels: Object.fromEntries(JSON.parse(subject.slice(slash + 1))) };
}

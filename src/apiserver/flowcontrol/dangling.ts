import { mapOf, objects, text } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import type { WorkItem } from '../../protocol/storage/keyspace.ts';

const GROUP_VERSION = 'flowcontrol.apiserver.k8s.io/v1';

/** The condition by which a FlowSchema tells whether its priority level is there; without the time. */
export const danglingCondition = (level: string, exists: boolean): JsonObject & { type: string; message: string } => ({
  type: 'Dangling',
  status: exists ? 'False' : 'True',
  reason: exists ? 'Found' : 'NotFound',
  message: `This FlowSchema references the PriorityLevelConfiguration object named ${JSON.stringify(level)} ${exists ? 'and it exists' : 'but there is no such object'}`,
});

const levelTerm = (level: string) => `priority-level:${level}`;
export const levelOf = ({ spec }: JsonObject): string => text(mapOf(mapOf(spec).priorityLevelConfiguration).name);
export const conditionsOf = ({ status }: JsonObject): JsonObject[] => objects(mapOf(status).conditions);

/** By what FlowSchemas are found: the priority level that they name. */
export const flowSchemaTerms = (object: KubeObject): string[] =>
  object.kind === 'FlowSchema' && object.apiVersion === GROUP_VERSION ? [levelTerm(levelOf(object))] : [];

/** The priority level whose FlowSchemas have to be looked at once `object` is stored, or removed if `gone`. */
export function flowSchemaWork(object: KubeObject, old: KubeObject | undefined, gone = false): WorkItem[] {
  if (object.apiVersion !== GROUP_VERSION) return [];
  const look = (item: string): WorkItem[] => [{ loop: 'flowschema', item }];
  if (object.kind === 'PriorityLevelConfiguration') {
    const item = object.metadata.name ?? '';
    return old === undefined || gone ? [{ loop: 'flowschema', item, ifTerm: levelTerm(item) }] : [];
  }
  if (object.kind !== 'FlowSchema' || gone) return [];
  const level = levelOf(object);
  if (old === undefined) {
    const isSaid = conditionsOf(object).some(({ message }) => message === danglingCondition(level, true).message);
    return isSaid ? [] : look(level);
  }
  const isSame = level === levelOf(old) && JSON.stringify(conditionsOf(object)) === JSON.stringify(conditionsOf(old));
  return isSame ? [] : look(level);
}

import type { JsonObject } from '../json.ts';

/** The parts of an API object that the generator reads. */
export interface ApiObject extends JsonObject {
  apiVersion: string;
  kind: string;
  metadata: JsonObject & { name: string; namespace?: string; labels?: Record<string, string> };
  status?: JsonObject & { conditions?: (JsonObject & { type: string; status: string })[] };
}

/** The condition that kube-apiserver's own controllers add to an object of each kind, shortly after its creation. */
const AWAITED_CONDITIONS: ReadonlyMap<string, string> = new Map([
  ['APIService', 'Available'],
  ['FlowSchema', 'Dangling'],
]);

/** Throws while a controller has yet to update the object. */
export function requireSettled({ kind, metadata, status }: ApiObject): void {
  const awaited = AWAITED_CONDITIONS.get(kind);
  if (awaited !== undefined && !status?.conditions?.some(({ type }) => type === awaited))
    throw new Error(`${kind} ${metadata.name} has no condition ${awaited}.`);
}

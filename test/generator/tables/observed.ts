/** What kube-apiserver adds to a minimal object of each stable kind. The unit tests of defaulting compare with it. */
import { isObject, type Json } from '../json.ts';
import type { Client } from '../server/client.ts';
import { isPrerelease } from '../server/discovery.ts';
import { type ApiObject, requireSettled } from '../server/objects.ts';
import type { Sample } from '../server/samples.ts';
import { eventually } from '../server/wait.ts';

/** Paths whose values are random or depend on timing. */
const GENERATED = [/^metadata\.(uid|resourceVersion)$/, /controller-uid$/, /^spec\.clusterIP/];

/** Scalars and empty containers, with their paths. */
function leaves(value: Json | undefined, path = ''): [string, Json][] {
  if (Array.isArray(value) && value.length > 0) return value.flatMap((item, i) => leaves(item, `${path}[${i}]`));
  if (isObject(value) && Object.keys(value).length > 0)
    return Object.entries(value).flatMap(([key, item]) => leaves(item, path === '' ? key : `${path}.${key}`));
  return value === undefined ? [] : [[path, value]];
}

function mask(path: string, value: Json): Json {
  if (typeof value !== 'string') return value;
  if (GENERATED.some((pattern) => pattern.test(path)) || value.startsWith('kube-api-access-')) return '<generated>';
  return /^\d{4}-\d\d-\d\dT/.test(value) ? '<time>' : value;
}

function compareWithSent(sent: ApiObject, stored: ApiObject) {
  const [before, after] = [new Map(leaves(sent)), leaves(stored)];
  const added = after.filter(([path, value]) => JSON.stringify(before.get(path)) !== JSON.stringify(value));
  const gone = [...before.keys()].filter(
    (path) => !after.some(([kept]) => kept === path || kept.startsWith(`${path}.`) || kept.startsWith(`${path}[`)),
  );
  return {
    // Certificates and their requests have a new key in every run.
    sent: isObject(sent.spec)
      ? { ...sent, spec: { ...sent.spec, request: undefined, stubPKCS10Request: undefined, trustBundle: undefined } }
      : sent,
    added: Object.fromEntries(added.map(([path, value]) => [path, mask(path, value)])),
    gone: gone.length > 0 ? gone : undefined,
  };
}

export async function observedTable(client: Client, samples: Sample[]): Promise<unknown> {
  const table: Record<string, unknown> = {};
  for (const { manifest, path } of samples.filter((sample) => !isPrerelease(sample.manifest.apiVersion))) {
    table[`${manifest.apiVersion} ${manifest.kind}`] = await eventually(async () => {
      const stored = await client.get<ApiObject>(path);
      requireSettled(stored);
      delete stored.metadata.managedFields;
      return compareWithSent(manifest, stored);
    });
  }
  return table;
}

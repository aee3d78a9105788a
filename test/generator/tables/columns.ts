/** The columns of each resource's Table, without their descriptions. */
import { CUSTOM_RESOURCE } from '../inputs/samples.ts';
import type { JsonObject } from '../json.ts';
import type { Client } from '../server/client.ts';
import { type Discovery, servedWith } from '../server/discovery.ts';

const AS_TABLE = 'application/json;as=Table;v=v1;g=meta.k8s.io';

export async function columnsTable(client: Client, discovery: Discovery): Promise<unknown> {
  const custom = { key: '(custom resource without printer columns)', path: CUSTOM_RESOURCE.collection };
  const table: Record<string, JsonObject[]> = {};
  for (const { key, path } of [...servedWith(discovery, 'list'), custom]) {
    const { columnDefinitions } = await client.get<{ columnDefinitions: JsonObject[] }>(`${path}?limit=1`, AS_TABLE);
    table[key] = columnDefinitions.map(({ name, type, format, priority }) => ({ name, type, format, priority }));
  }
  return table;
}

/** A release that adds a field fails here, until `simulated-fields.ts` says what a simulated cluster does with it. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { projectFile } from '../../../../src/local/project.ts';
import { RELEASES } from '../../../../src/machinery/api/releases.ts';
import { definition } from '../../../../src/machinery/api/schema.ts';
import { HONORED, HONORED_WHOLE, WITHOUT_EFFECT } from './simulated-fields.ts';

const CORE = 'io.k8s.api.core.v1.';
const ROOTS = ['PodSpec', 'PodStatus', 'PersistentVolumeClaimSpec', 'PersistentVolumeClaimStatus'];

const expanded = (entries: string[]): string[] =>
  entries.flatMap((entry) => {
    const [type, fields] = entry.split('.');
    return fields!.split('|').map((field) => `${type}.${field}`);
  });
const fieldsIn = (table: Record<string, string[]>): string[] => expanded(Object.values(table).flat());

/** Of all releases, down to the fields that cover what is below them. */
function reachableFields(): string[] {
  const [leaves, found] = [new Set([HONORED_WHOLE, WITHOUT_EFFECT].flatMap(fieldsIn)), new Set<string>()];
  for (const release of RELEASES) {
    const types = new Set(ROOTS);
    for (const type of types)
      for (const [name, schema] of Object.entries(definition(CORE + type, release)!.properties ?? {})) {
        const field = `${type.replace(/^EphemeralContainer$/, 'Container')}.${name}`;
        const below = (schema.items ?? schema.additionalProperties ?? schema).$ref;
        found.add(field);
        if (below?.startsWith(CORE) && !leaves.has(field)) types.add(below.slice(CORE.length));
      }
  }
  return [...found];
}

test('each field of a pod and a claim is listed once, and nothing else is', () => {
  expect([HONORED, HONORED_WHOLE, WITHOUT_EFFECT].flatMap(fieldsIn).sort()).toEqual(reachableFields().sort());
});

test('the file that is said to act on a field names it', () => {
  const unnamed = [HONORED, HONORED_WHOLE].flatMap(Object.entries<string[]>).flatMap(([file, entries]) => {
    const words = new Set(readFileSync(projectFile('src', file), 'utf8').split(/\W+/));
    return expanded(entries).filter((field) => !words.has(field.split('.')[1]!));
  });
  expect(unnamed).toEqual([]);
});

test('docs/simulated-fields.md is up to date', async () => {
  const sections = Object.entries(WITHOUT_EFFECT).map(([reason, entries]) => {
    const rows = entries
      .map((entry) => entry.split('.'))
      .map(([type, fields]) => `- ${type}: \`${fields!.replaceAll('|', '`, `')}\``);
    return `${reason}:\n\n${rows.join('\n')}`;
  });
  const page = [
    '# Fields without an effect on simulated nodes',
    '<!-- Generated from test/unit/controllers/workloads/simulated-fields.ts by: npx vitest run simulated-fields --update -->',
    'On [simulated nodes](simulated-nodes.md), the scheduler, the kubelet and the provisioner act on every field of a pod and a PersistentVolumeClaim, except for those below. Each is listed under its API type. Test them [with containers](containers.md).',
    ...sections,
  ];
  await expect(`${page.join('\n\n')}\n`).toMatchFileSnapshot('../../../../docs/simulated-fields.md');
});

import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { described, unpackDescriptions } from '../../../../src/apiserver/discovery/openapi/descriptions.ts';
import { RELEASES } from '../../../../src/machinery/api/releases.ts';
import { schemaTable } from '../../../../src/machinery/api/schema.ts';

const root = join(import.meta.dirname, '../../../..');

describe('descriptions of the API', () => {
  execFileSync(process.execPath, ['src/local/descriptions.mjs'], { cwd: root });
  const file = join(root, 'build/openapi-descriptions.js');
  const load = async () => unpackDescriptions(((await import(file)) as { default: string }).default);

  test('the build makes them for nearly every definition', async () => {
    expect(existsSync(file)).toBe(true);
    const known = Object.keys((await load()).definitions);
    const byRelease = RELEASES.map((release) => Object.keys(schemaTable(release).definitions));
    for (const names of byRelease)
      expect(names.filter((name) => known.includes(name)).length).toBeGreaterThan(names.length * 0.92);
    expect(known.filter((name) => !byRelease.some((names) => names.includes(name)))).toEqual([]);
  });

  test('a type that became stable after the packages were made is described by its beta version', async () => {
    const { definitions } = await load();
    expect(definitions['io.k8s.api.certificates.v1.PodCertificateRequestSpec']?.signerName).toMatch(/^signerName/);
  });

  test('fields are told by their names in JSON, whatever they hold', async () => {
    const { properties } = described(
      'io.k8s.apimachinery.pkg.apis.meta.v1.ListMeta',
      { type: 'object', properties: { continue: { type: 'string' } } },
      await load(),
    ) as { properties: Record<string, { description: string; type: string }> };
    expect(properties.continue?.description).toMatch(/^continue may be set/);
    const pod = (await load()).definitions['io.k8s.api.core.v1.Pod'];
    expect(pod?.spec).toMatch(/^Specification of the desired behavior of the pod/);
  });

  test('parameters are told where they mean one thing', async () => {
    const { parameters } = await load();
    expect(parameters.fieldSelector).toBe(
      'A selector to restrict the list of returned objects by their fields. Defaults to everything.',
    );
    expect(parameters.watch).toMatch(/^Watch for changes to the described resources/);
    expect([parameters.name, parameters.body, parameters.container]).toEqual([undefined, undefined, undefined]);
  });
});

test('without a build there are none, and definitions stay as they are', () => {
  const definition = { type: 'object' };
  expect(described('io.k8s.api.core.v1.Pod', definition, unpackDescriptions(''))).toBe(definition);
});

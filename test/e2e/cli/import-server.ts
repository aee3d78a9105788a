/** The server that the tests of `--from-kubeconfig` copy into. A file that calls `useServer` gets its own. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect } from 'vitest';
import { CLUSTERS_PATH, type ClusterObject } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { Client } from '../../../src/cli/shared/client.ts';
import { readKubeconfig } from '../../../src/cli/shared/kubeconfig.ts';
import { systemClient } from '../../../src/cli/shared/management.ts';
import type { Item, MockSource } from './import-source.ts';
import { gunwale, type Outcome, outputOf, type Running } from './run.ts';

export const folder: string = mkdtempSync(join(tmpdir(), 'gunwale-'));
const temporary: string = join(folder, 'tmp');
export const POLL = { timeout: 15_000, interval: 100 };
export let system: Client;

export const run = (line: string): Running => gunwale(line.split(' '), folder, { TMPDIR: temporary });

export const temporaryFiles = (): string[] => readdirSync(temporary).filter((name) => name !== 'node-compile-cache');

/** `line` is the name and the flags. */
export function copy({ kubeconfig }: Pick<MockSource, 'kubeconfig'>, line: string): Running {
  const file = `source-of-${line.split(' ')[0]}.kubeconfig`;
  writeFileSync(join(folder, file), kubeconfig);
  return run(`cluster create ${line} --from-kubeconfig ${file}`);
}

export async function succeeded({ ended }: Running): Promise<Outcome> {
  const outcome = await ended;
  expect(outcome.code, outcome.stderr).toBe(0);
  return outcome;
}

/** Standard error of a command that must fail. */
export async function failure({ ended }: Running): Promise<string> {
  const { code, stderr } = await ended;
  expect(code, stderr).toBe(1);
  return stderr;
}

export async function clientOf(name: string): Promise<Client> {
  const file = join(folder, `${name}.kubeconfig`);
  writeFileSync(file, await outputOf(run(`cluster kubeconfig ${name}`)));
  return new Client(readKubeconfig(file));
}

export const clusterNamed = async (name: string): Promise<ClusterObject | undefined> =>
  (await system.json<{ items: ClusterObject[] }>('GET', CLUSTERS_PATH)).items.find((one) => one.metadata.name === name);
export const namesAt = async (client: Client, path: string): Promise<string[]> =>
  (await client.json<{ items: Item[] }>('GET', path)).items.map(({ metadata }) => metadata.name);

export function useServer(): void {
  let server: Running;
  beforeAll(async () => {
    mkdirSync(temporary);
    server = gunwale(['start', '--port=0', '--replicas=1'], folder);
    await server.printed('Ready after');
    system = systemClient({ data: join(folder, '.gunwale') });
  });
  afterAll(async () => {
    await server.stop();
    rmSync(folder, { recursive: true, force: true });
  });
}

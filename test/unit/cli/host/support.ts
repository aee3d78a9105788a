/** Shell scripts that stand in for Docker and Podman. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished, vi } from 'vitest';
import { type ContainerOptions, Containers } from '../../../../src/cli/host/containers.ts';
import { findNodeEngine } from '../../../../src/cli/host/engine.ts';
import { NodeImages } from '../../../../src/cli/host/node-image.ts';
import type { NodeRun } from '../../../../src/cli/host/reconciler.ts';
import type { VolumeRecord } from '../../../../src/cli/host/volumes.ts';
import { temporaryFolder } from '../../../support/temporary.ts';

export function stubEnvironment(variables: Record<string, string | undefined>): void {
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
}

/** Puts only these scripts on PATH, and removes any proxy. Returns a reader of their calls. */
export function engines(scripts: Record<string, string>): (command: string) => string[] {
  const folder = temporaryFolder();
  const log = join(folder, 'calls');
  for (const [name, script] of Object.entries(scripts))
    writeFileSync(join(folder, name), `#!/bin/sh\necho "$*" >>${log}\n${script}\n`, { mode: 0o755 });
  const proxies = Object.keys(process.env).filter((name) => /_proxy$/i.test(name));
  stubEnvironment({ PATH: folder, ...Object.fromEntries(proxies.map((name) => [name, undefined])) });
  return (command) =>
    (existsSync(log) ? readFileSync(log, 'utf8') : '').split('\n').filter((line) => line.startsWith(command));
}

/** The start of a script. */
export const answers = (command: string, output: string | object): string =>
  `case "$*" in '${command}'*) echo '${typeof output === 'string' ? output : JSON.stringify(output)}'; exit ;; esac\n`;

export function recordOf(volumes: string[] = []): VolumeRecord {
  const record = {
    id: 'a',
    volumes,
    setVolumes(names: readonly string[]) {
      record.volumes = [...names];
    },
  };
  return record;
}

export const runtimeOf = (options: Partial<ContainerOptions> = {}): Containers =>
  new Containers({
    record: recordOf(),
    findEngine: () => findNodeEngine(),
    images: new NodeImages(undefined, { onLine() {} }),
    target: () => ({ server: 'https://127.0.0.1:1' }),
    // Mutations run in a tree without a build.
    programFile: import.meta.filename,
    ...options,
  });

export const nodeOf = (fields: Partial<NodeRun> = {}): NodeRun => ({
  cluster: { name: 'team', uid: 'uid', version: '1.36', nodes: 1 },
  number: 1,
  signal: new AbortController().signal,
  hurry: new AbortController().signal,
  isRemoved: () => false,
  token: async () => ({ token: 'token' }),
  onProgress() {},
  onWarning() {},
  onReady() {},
  ...fields,
});

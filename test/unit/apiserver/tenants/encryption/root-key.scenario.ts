import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it, vi } from 'vitest';
import {
  fingerprintOf,
  generateRootKey,
  operatorToken,
  rootKeysOf,
} from '../../../../../src/apiserver/tenants/root-key.ts';
import { type KeyHost, rotateRootKey } from '../../../../../src/cli/root-key/rotation.ts';
import { RequestError } from '../../../../../src/cli/shared/client.ts';
import { initialRef } from '../../../../../src/management/lifecycle/objects.ts';
import { MemoryDeployment } from '../../../../support/memory-deployment.ts';
import { CLUSTERS, Management, manifest } from '../../../management/lifecycle/support.ts';
import { LATEST, put, SECRETS, secretsIn, textOf } from './support.ts';

const folder = mkdtempSync(join(tmpdir(), 'gunwale-'));
afterAll(() => rmSync(folder, { recursive: true }));
vi.spyOn(process.stderr, 'write').mockReturnValue(true);

/** Each ring starts a new isolate on the same storage. */
class MemoryHost implements KeyHost {
  readonly keyFile = join(folder, crypto.randomUUID());
  readonly gradual = true;
  fingerprint = '';
  ci: string | undefined;
  deployment: MemoryDeployment;
  kubeconfigKey: string;
  /** Actions until the command is interrupted. */
  crashIn = 0;

  constructor(deployment: MemoryDeployment) {
    this.deployment = deployment;
    this.kubeconfigKey = this.ring;
  }

  get ring(): string {
    return this.deployment.env.GUNWALE_ROOT_KEY!;
  }

  async rotate(newKey?: string): Promise<void> {
    this.fingerprint = await fingerprintOf(this.ring);
    await rotateRootKey(this, { timeoutMs: 0, overlapMs: 0, newKey });
  }

  async install(ring: string): Promise<void> {
    this.#act();
    // Consecutive versions run side by side, so each must read what the other writes.
    expect(rootKeysOf(ring)).toContain(rootKeysOf(this.ring)[0]);
    expect(rootKeysOf(this.ring)).toContain(rootKeysOf(ring)[0]);
    this.restart(ring);
  }

  restart(ring: string): void {
    this.deployment = new MemoryDeployment({ ...this.deployment.env, GUNWALE_ROOT_KEY: ring }, this.deployment.storage);
  }

  async updateKubeconfigs(_: string, newKey: string): Promise<void> {
    this.#act();
    this.kubeconfigKey = newKey;
  }

  async call<T>(key: string, body?: object): Promise<T> {
    this.#act();
    const headers = { authorization: `Bearer ${await operatorToken(key)}` };
    const init = { method: body ? 'POST' : 'GET', headers, body: JSON.stringify(body) };
    const response = await this.deployment.fetch(new Request(`https://test${CLUSTERS}/system/rewrap`, init));
    if (!response.ok) throw new RequestError(response.status, await response.text());
    return (await response.json()) as T;
  }

  async secretOf(name: string): Promise<string> {
    return textOf((await secretsIn((await this.deployment.find(name))!.keyspace()))[0]);
  }

  #act(): void {
    if (--this.crashIn === 0) throw new Error('interrupted');
  }
}

async function start(names: string[]): Promise<{ management: Management; host: MemoryHost }> {
  const management = await Management.start();
  const { deployment } = management;
  for (const name of names) {
    await (name === 'default' ? deployment.create(name) : management.create(name));
    await (await deployment.find(name))!.keyspace().propose(put(`${SECRETS}s`, name));
  }
  return { management, host: new MemoryHost(deployment) };
}

it('resumes after an interruption at any point, and every cluster stays readable', async () => {
  const names = [...'abcdefgh', 'default'];
  const { host } = await start(names);
  const retired: string[] = [];
  for (let interrupted = true; interrupted;) {
    host.crashIn = retired.unshift(host.ring);
    interrupted = await host.rotate().then(
      () => false,
      (error: Error) => error.message === 'interrupted' || Promise.reject(error),
    );
    host.crashIn = 0;
    await host.call(host.kubeconfigKey);
    expect(await host.secretOf('a')).toBe('a');
    if (interrupted) await host.rotate();
    expect(host.ring).toBe(host.kubeconfigKey);
    await expect(host.call(retired[0]!)).rejects.toThrow('401');
    for (const name of names) expect(await host.secretOf(name)).toBe(name);
  }
  expect(retired.length).toBeGreaterThan(12);
  expect((await host.deployment.system.settings())?.retiredRootKeys).toEqual(retired);
});

it('keeps the old key while a cluster is unreachable, even a half-created one', async () => {
  const { management, host } = await start([]);
  const ref = initialRef((await management.call('POST', CLUSTERS, manifest('half'))).body);
  await host.deployment.open(ref).updateSettings((stored) => ({ ...stored, state: 'provisioning' }));
  const { storage } = host.deployment;
  storage.intercept = (uid) => uid === ref.uid && Promise.reject(new Error('no quorum'));
  await expect(host.rotate()).rejects.toThrow(/was not removed.*\n {2}half: no quorum/);
  expect(rootKeysOf(host.ring)).toHaveLength(2);
  await expect(host.call(host.ring, { fingerprint: 'other' })).rejects.toThrow('409');
  storage.intercept = undefined;
  await host.rotate();
  expect(rootKeysOf(host.ring)).toHaveLength(1);
  expect((await host.deployment.open(ref).settings())?.state).toBe('provisioning');
});

it('names a wrong root key and writes nothing', async () => {
  const { host } = await start(['a']);
  const revisions = () =>
    Promise.all([...host.deployment.storage.shards.values()].map((shard) => shard.get([], LATEST)));
  const before = await revisions();
  host.restart(generateRootKey());
  const keyspace = (await host.deployment.find('a'))!.keyspace();
  for (const act of [() => host.rotate(), () => host.secretOf('a'), () => keyspace.propose(put(`${SECRETS}t`, 'x'))])
    await expect(act()).rejects.toThrow('GUNWALE_ROOT_KEY is not the root key');
  expect(await revisions()).toEqual(before);
  expect(existsSync(`${host.keyFile}.rotation`)).toBe(false);
});

it('takes the new key in CI instead of generating it, and resumes with it on another machine', async () => {
  const { host } = await start(['a']);
  const [oldKey, newKey] = [host.ring, generateRootKey()];
  host.ci = 'CI';
  await expect(host.rotate()).rejects.toThrow(/lost with the runner.*GUNWALE_NEW_ROOT_KEY/);
  await expect(host.rotate('')).rejects.toThrow('does not hold a root key');
  await expect(host.rotate(oldKey)).rejects.toThrow('is the current root key');
  expect([host.ring, existsSync(`${host.keyFile}.rotation`)]).toEqual([oldKey, false]);
  host.crashIn = 4;
  await expect(host.rotate(newKey)).rejects.toThrow('interrupted');
  await expect(host.rotate(generateRootKey())).rejects.toThrow('has another new key');
  const other = new MemoryHost(host.deployment);
  await other.rotate(newKey);
  expect([other.ring, await other.secretOf('a')]).toEqual([newKey, 'a']);
});

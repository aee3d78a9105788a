/**
 * Replaces the root key. The ring goes from `old` through `old,new` and `new,old` to `new`, so two versions of the Worker
 * that run side by side can read what the other writes. Both keys are on disk before the first change.
 */
import { existsSync, renameSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { fingerprintOf, generateRootKey, rootKeysOf } from '../../apiserver/tenants/root-key.ts';
import { checkedRootKey, createKeyFile, readKeyFile } from '../../local/pki/root-key.ts';
import { UsageError } from '../../local/usage.ts';
import type { RewrapPage } from '../../management/encryption/rewrap.ts';
import { lostKeyError } from '../deploy/ci.ts';
import { hasStatus, RequestError } from '../shared/client.ts';
import { say } from '../shared/output.ts';
import { retry } from '../shared/retry.ts';

const GRADUAL_OVERLAP_MS = 300_000;
const NEW_KEY = 'GUNWALE_NEW_ROOT_KEY';
const MAX_PASSES = 4;
const NAMED_CLUSTERS = 10;

/** Where a deployment keeps its root key. */
export interface KeyHost {
  keyFile: string;
  /** The ring that this machine has. */
  ring: string;
  /** Of the ring that was installed last. */
  fingerprint: string;
  /** Whether a change reaches the Worker's instances one by one. */
  gradual: boolean;
  /** The variable that shows that this is CI, if the deployment outlives this machine. */
  ci?: string | undefined;
  /** Gives the Worker and the key file a ring. Idempotent. */
  install(ring: string, current: string): Promise<void>;
  updateKubeconfigs(oldKey: string, newKey: string): Promise<void>;
  /** Calls `clusters/system/rewrap` with the operator token of `key`; GET without a body. */
  call<T>(key: string, body?: object): Promise<T>;
}

export interface RotationOptions {
  timeoutMs: number;
  overlapMs?: number;
  /** Absent: it is generated. */
  newKey?: string | undefined;
}

export async function rotateRootKey(host: KeyHost, options: RotationOptions): Promise<void> {
  const journal = `${host.keyFile}.rotation`;
  const given = options.newKey === undefined ? undefined : checkedRootKey(`$${NEW_KEY}`, options.newKey);
  if (existsSync(journal)) say('Resuming the rotation.');
  else await begin(host, journal, given, options);
  const [newKey, oldKey] = rootKeysOf(readKeyFile(journal)!);
  if (!newKey || !oldKey) throw new UsageError(`${journal} must hold the new and the old root key.`);
  if (given !== undefined && given !== newKey)
    throw new UsageError(`The unfinished rotation in ${journal} has another new key: unset ${NEW_KEY} to finish it.`);
  const rings = ringsOf(oldKey, newKey);
  const [, accepting, encrypting] = rings;
  let current = await installedRing(host, rings, journal);
  const change = async (ring: string, message: string): Promise<void> => {
    say(message);
    await host.install(ring, current);
    current = ring;
    await untilServed(host, ring, options);
    if (ring !== newKey) await overlap(host, options);
  };
  if (host.gradual && current.startsWith(oldKey)) await change(accepting, 'Adding the new key …');
  await change(encrypting, 'Switching to the new key …');
  await host.updateKubeconfigs(oldKey, newKey);
  await rewrapAll(host, encrypting, options);
  await change(newKey, 'Removing the old key …');
  const retired = `${host.keyFile}.retired-${(await fingerprintOf(oldKey)).slice(0, 8)}`;
  renameSync(journal, retired);
  say(`Rotated the root key. Back up ${host.keyFile}, and replace your copies of it and of operator.kubeconfig.`);
  say(`Earlier backups need the old key, which is in ${retired}.`);
}

const ringsOf = (oldKey: string, newKey: string): [string, string, string, string] => [
  oldKey,
  `${oldKey},${newKey}`,
  `${newKey},${oldKey}`,
  newKey,
];

/** With a given key, it also takes over a rotation that another machine began. */
async function begin(
  host: KeyHost,
  journal: string,
  given: string | undefined,
  options: RotationOptions,
): Promise<void> {
  if (given === undefined && host.ci !== undefined) throw lostKeyError(host.ci, NEW_KEY);
  if (given !== undefined && rootKeysOf(given).length > 1) throw new UsageError(`$${NEW_KEY} must hold one key.`);
  const [oldKey, another] = rootKeysOf(host.ring).filter((key) => key !== given);
  if (oldKey === undefined) throw new UsageError(`$${NEW_KEY} is the current root key already.`);
  if (another !== undefined)
    throw new UsageError(`A rotation is in progress, but ${journal} is missing: write NEW_KEY,OLD_KEY to that file.`);
  const newKey = given ?? generateRootKey();
  const current = await installedRing(host, ringsOf(oldKey, newKey), host.keyFile);
  // A server that has just started may not be ready, but any other error is final.
  await retry(
    options.timeoutMs,
    () => host.call(current),
    (error) => hasStatus(error, 409, 429),
  );
  createKeyFile(journal, `${newKey},${oldKey}`);
}

async function installedRing(host: KeyHost, candidates: string[], source: string): Promise<string> {
  for (const ring of candidates) if ((await fingerprintOf(ring)) === host.fingerprint) return ring;
  throw new UsageError(`The deployment has a different root key than ${source}. Nothing was changed.`);
}

async function overlap({ gradual }: KeyHost, options: RotationOptions): Promise<void> {
  const { overlapMs = gradual ? GRADUAL_OVERLAP_MS : 0 } = options;
  if (overlapMs > 0) say(`Waiting ${overlapMs / 1000} s for the change to reach all of the Worker …`);
  await sleep(overlapMs);
}

/** Until a change has spread, a request can fail with any status. */
async function retried<T>({ timeoutMs }: RotationOptions, attempt: () => Promise<T>): Promise<T> {
  try {
    return await retry(timeoutMs, attempt, (error) => error instanceof RequestError);
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    throw new UsageError(`${error.message}\nThe rotation is unfinished and no key is lost: run the command again.`);
  }
}

function untilServed(host: KeyHost, ring: string, options: RotationOptions): Promise<void> {
  return retried(options, async () => {
    const { fingerprint } = await host.call<{ fingerprint: string }>(ring);
    if (fingerprint !== (await fingerprintOf(ring)))
      throw new RequestError(409, 'the Worker still has its previous keys');
  });
}

/** Returns only after a whole pass has found every cluster under the new key. */
async function rewrapAll(host: KeyHost, ring: string, options: RotationOptions): Promise<void> {
  let left: RewrapPage['clusters'] = [];
  for (let pass = 0; pass < MAX_PASSES; pass++) {
    say(pass === 0 ? "Rewrapping the clusters' keys …" : 'Checking that no cluster uses the old key …');
    left = await rewrapOnce(host, ring, options);
    if (left.length === 0) return;
  }
  const causes = left
    .slice(0, NAMED_CLUSTERS)
    .map(({ name, error = 'a part of the Worker still writes with the old key' }) => `  ${name}: ${error}\n`);
  throw new UsageError(
    `The old root key was not removed, because ${left.length} of the clusters may still need it:\n${causes.join('')}` +
      'Both keys stay valid. Repair or delete these clusters, then run the command again.',
  );
}

/** Returns the clusters that used the old key or failed. */
async function rewrapOnce(host: KeyHost, ring: string, options: RotationOptions): Promise<RewrapPage['clusters']> {
  const fingerprint = await fingerprintOf(ring);
  const found: RewrapPage['clusters'] = [];
  let after: string | undefined;
  do {
    const page = await retried(options, () => host.call<RewrapPage>(ring, { fingerprint, after }));
    found.push(...page.clusters.filter(({ rewrapped }) => rewrapped !== false));
    after = page.after;
  } while (after !== undefined);
  return found;
}

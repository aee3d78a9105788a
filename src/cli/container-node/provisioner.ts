/** Gives claims of the default StorageClass a folder on this node, and removes it with the claim. */

import { chmodSync, mkdirSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { mapOf, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { LOCAL_PROVISIONER, VOLUME_FOLDER } from '../../machinery/meta/container-nodes.ts';
import {
  awaitsNode,
  isProvisionedOn,
  isReclaimable,
  unsupported,
  volumeFor,
  volumeNameOf,
} from '../../machinery/meta/local-volumes.ts';
import { together } from '../../util/together.ts';
import { type Client, ignoreStatus } from '../shared/client.ts';
import { Warnings } from './events.ts';

const VOLUMES = '/api/v1/persistentvolumes';

export class Provisioner {
  readonly #node: string;
  readonly #client: () => Client;
  readonly #folder: string;
  readonly #warnings: Warnings;

  constructor(node: string, client: () => Client, folder: string = VOLUME_FOLDER) {
    this.#node = node;
    this.#client = client;
    this.#folder = folder;
    this.#warnings = new Warnings(client, LOCAL_PROVISIONER, node);
  }

  /** One object that fails does not hold up the others. */
  async sync(claims: readonly KubeObject[], volumes: readonly KubeObject[]): Promise<void> {
    const names = new Set(volumes.map(({ metadata }) => metadata.name));
    const waiting = claims.filter((claim) => awaitsNode(claim, this.#node) && !names.has(volumeNameOf(claim)));
    const own = volumes.filter((volume) => isProvisionedOn(volume, this.#node));
    this.#warnings.keepOnly(waiting);
    await together(...waiting.map((claim) => this.#provision(claim)), ...own.map((volume) => this.#keep(volume)));
  }

  async #provision(claim: KubeObject): Promise<void> {
    const obstacle = unsupported(claim);
    if (obstacle !== undefined) return this.#warn(claim, `${LOCAL_PROVISIONER} provides folders: ${obstacle}`);
    const { storageClassName } = mapOf(claim.spec);
    try {
      const path = `/apis/storage.k8s.io/v1/storageclasses/${encodeURIComponent(text(storageClassName))}`;
      const { reclaimPolicy } = await this.#client().json<KubeObject>('GET', path);
      const volume = volumeFor(claim, this.#node, reclaimPolicy);
      this.#createFolder(volumeNameOf(claim));
      await this.#client().json('POST', VOLUMES, volume).catch(ignoreStatus(409));
    } catch (error) {
      await this.#warn(claim, (error as Error).message);
      throw error;
    }
  }

  /** A clone has its source's volumes without their folders. */
  async #keep(volume: KubeObject): Promise<void> {
    const { name, uid, resourceVersion, deletionTimestamp } = volume.metadata;
    if (!isReclaimable(volume)) return this.#createFolder(name!);
    // The precondition keeps the data if the policy has become Retain meanwhile.
    const options = { apiVersion: 'v1', kind: 'DeleteOptions', preconditions: { uid, resourceVersion } };
    if (deletionTimestamp === undefined)
      await this.#client().json('DELETE', `${VOLUMES}/${name}`, options).catch(ignoreStatus(404));
    await rm(join(this.#folder, name!), { recursive: true, force: true });
  }

  /** A pod may run as any user. */
  #createFolder(name: string): void {
    const path = join(this.#folder, name);
    if (mkdirSync(path, { recursive: true }) !== undefined) chmodSync(path, 0o777);
  }

  #warn(claim: KubeObject, message: string): Promise<void> {
    return this.#warnings.record('PersistentVolumeClaim', claim, 'ProvisioningFailed', message);
  }
}

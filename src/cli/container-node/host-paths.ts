/** Tells a pod when it can write to a path of the node that is part of the image, and so does not outlast a stop. */
import { existsSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { lastingContainersOf } from '../../apiserver/admission/pods.ts';
import { at, mapOf, objects, text } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { together } from '../../util/together.ts';
import type { Warnings } from './events.ts';

/** A single file that exists is nearly always there to be read. */
function isInImage(path: string): boolean {
  if (existsSync(path) && !statSync(path).isDirectory()) return false;
  let existing = path;
  while (!existsSync(existing)) existing = dirname(existing);
  return statSync(existing).dev === statSync('/usr').dev;
}

const pathOf = (source: JsonObject | undefined): string =>
  text(at(source, 'hostPath', 'path') ?? at(source, 'local', 'path'));

/** `claimed`: the specs of the PersistentVolumes, by their claim's `NAMESPACE/NAME`. */
function writablePaths(pod: KubeObject, claimed: ReadonlyMap<string, JsonObject>): string[] {
  const mounts = lastingContainersOf(mapOf(pod.spec)).flatMap(({ volumeMounts }) => objects(volumeMounts));
  const written = new Set(mounts.filter(({ readOnly }) => !readOnly).map(({ name }) => name));
  const claimOf = (volume: JsonObject): string =>
    `${pod.metadata.namespace}/${text(at(volume, 'persistentVolumeClaim', 'claimName'))}`;
  return objects(at(pod, 'spec', 'volumes'))
    .filter(({ name }) => written.has(name))
    .map((volume) => pathOf(claimed.get(claimOf(volume)) ?? volume))
    .filter((path) => path.startsWith('/'));
}

export async function warnOfLostPaths(
  warnings: Warnings,
  pods: readonly KubeObject[],
  volumes: readonly KubeObject[],
): Promise<void> {
  const claimed = new Map(
    volumes.map(({ spec }) => [
      `${text(at(spec, 'claimRef', 'namespace'))}/${text(at(spec, 'claimRef', 'name'))}`,
      spec as JsonObject,
    ]),
  );
  warnings.keepOnly(pods);
  const check = async (pod: KubeObject): Promise<void> => {
    const lost = writablePaths(pod, claimed).filter(isInImage);
    if (lost.length === 0) return;
    const message = `Files that are written to ${lost.join(', ')} are lost when the node stops, because that is part of its image. Use a path below /var, or mount it read-only`;
    await warnings.record('Pod', pod, 'HostPathNotKept', message);
  };
  await together(...pods.map(check));
}

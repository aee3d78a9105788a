/** The routes of `gunwale node host`, in cluster `system`, and how a local server learns that it must be one. */
import type { Bindings } from '../bindings.ts';
import { within } from '../within.ts';

export const HOST_PATH = '/gunwale/v1/host';
/** Responds when a cluster that concerns the host has changed, or after {@link HOST_WAIT_MS}. */
export const HOST_CHANGES_PATH: string = `${HOST_PATH}/changes`;
export const HOST_WAIT_MS = 45_000;

export const isHostPath = (path: string): boolean => path === HOST_PATH || path.startsWith(`${HOST_PATH}/`);

export const NODES_WANTED_PATH = '/v1/nodes';
const TIMEOUT_MS = 4_000;

/** A local server watches for clusters with nodes only once it has been told of one. Elsewhere this does nothing. */
export async function wakeLocalHost({ CREATIONS: launcher }: Bindings): Promise<void> {
  if (launcher === undefined) return;
  const response = await within(TIMEOUT_MS, launcher.fetch(`http://record${NODES_WANTED_PATH}`, { method: 'POST' }));
  await response.text();
}

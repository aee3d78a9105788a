import type { ShutdownMessage } from '../../util/shutdown.ts';

/** What `gunwale start` tells its Worker: the JSON body of a request with `cf.launcher`, which no client can set. */
export type LauncherMessage =
  | { type: 'rootKey'; rootKey: string }
  | { type: 'config'; config: string }
  | { type: 'ping' }
  | { type: 'suspend'; names: string[] }
  | ShutdownMessage;

/** Bindings that only the local entry point reads. */
export interface LauncherBindings {
  /** Begins each line of output that names the running cluster. Random, so that no logged text can imitate one. */
  GUNWALE_MARKER?: string;
  /** While set, the Worker waits for the message `suspend`. */
  GUNWALE_HOLD?: string;
  /** With `--isolate-clusters`. */
  CLUSTER_SCRIPT?: string;
}

/** The running cluster until the Worker names another. */
export const FIRST_RUNNING = 'default';

/** What `gunwale start` tells its Worker: the JSON body of a request with `cf.launcher`, which no client can set. */
export type LauncherMessage =
  | { type: 'rootKey'; rootKey: string }
  | { type: 'config'; config: string }
  | { type: 'unready' }
  | { type: 'endWatches'; graceMs: number }
  | { type: 'flush' };

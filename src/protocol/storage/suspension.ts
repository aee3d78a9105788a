/** Exists while a cluster is suspended. It is for the replicas, which cannot decrypt the settings. */
export const SUSPENDED_KEY = '/gunwale/suspended';

// Fills the cache of manifests while the network is reachable.
import { fetchManifests } from './cache.ts';

try {
  await fetchManifests();
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 1;
}

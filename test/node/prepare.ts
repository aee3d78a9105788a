// Fills the cache while the network is reachable.
// usage: prepare.ts [kubelet|conformance]
import { conformanceImages } from './conformance-images.ts';
import { buildNodePrograms, fetchPrograms } from './programs.ts';
import { buildRuntime } from './runtime.ts';

await fetchPrograms();
await buildRuntime();
if (process.argv[2] !== undefined) await buildNodePrograms();
if (process.argv[2] === 'conformance') await conformanceImages();

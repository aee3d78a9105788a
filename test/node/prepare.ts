// Fills the cache while the network is reachable.
// usage: prepare.ts [conformance]
import { conformanceImages } from './conformance-images.ts';
import { buildNodePrograms, fetchPrograms } from './programs.ts';

await fetchPrograms();
if (process.argv[2] === 'conformance') {
  await buildNodePrograms();
  await conformanceImages();
}

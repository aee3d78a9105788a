// Fills the cache while the network is reachable.
// usage: prepare.ts [matching|guest|released]   with the kubelet of the release under test, or also the virtual machine
//                                               or the image of the last release

import { buildNodePrograms, fetchPrograms } from '../node/programs.ts';
import { RELEASE } from '../reference/release.ts';
import { buildGuest } from './guest.ts';
import { buildNodeImage, buildReleasedImage } from './node-image.ts';
import { fetchPodman } from './podman.ts';

await Promise.all([fetchPodman(), fetchPrograms()]);
if (process.argv[2] === 'matching') await buildNodePrograms();
await buildNodeImage(process.argv[2] === 'matching' ? RELEASE : '1.34');
if (process.argv[2] === 'guest') await buildGuest();
if (process.argv[2] === 'released') await buildReleasedImage();

// Fills the cache while the network is reachable.
// usage: prepare.ts [matching|guest|released|charts]   with the kubelet of the release under test, or also the virtual
//                                                      machine, the image of the last release or the public charts

import { buildNodePrograms, fetchPrograms } from '../node/programs.ts';
import { RELEASE } from '../reference/release.ts';
import { installShippedNode } from '../support/shipped-node/node.ts';
import { buildGuest } from './guest.ts';
import { buildNodeImage, buildReleasedImage } from './node-image.ts';
import { fetchPodman } from './podman.ts';
import { fetchCharts } from './routes/charts.ts';
import { buildImages } from './routes/images.ts';

await Promise.all([fetchPodman(), fetchPrograms(), installShippedNode()]);
if (process.argv[2] === 'matching') await buildNodePrograms();
await buildNodeImage(process.argv[2] === 'matching' ? RELEASE : '1.34');
if (process.argv[2] === 'guest') await buildGuest();
if (process.argv[2] === 'released') await buildReleasedImage();
if (process.argv[2] === 'charts') await fetchCharts().then(buildImages);

// Records the reference's outcomes. KUBERNETES_VERSION selects the release.
// usage: sh test/runner/network.sh node test/upstream/permissions/record.ts [--seeds 1-10] [--recordings DIR]
import { parseArgs } from 'node:util';
import { playReference } from './compare.ts';
import { writeRecording } from './recording.ts';
import { parseSeeds, SAMPLE } from './seeds.ts';

const { values } = parseArgs({
  options: { seeds: { type: 'string', default: '1' }, recordings: { type: 'string', default: SAMPLE } },
});
for await (const [seed, outcomes] of playReference(parseSeeds(values.seeds))) {
  writeRecording(values.recordings, seed, outcomes);
  console.log(`recorded seed ${seed}`);
}

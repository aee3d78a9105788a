import { PATCH_VERSIONS, RELEASES } from '../../src/machinery/api/releases.ts';
import { API } from '../runner/areas.ts';
import { networkNamespace, program } from '../runner/requirements.ts';
import { node, type Suite } from '../runner/suite.ts';

/** Check the committed tables against each release that Gunwale serves. The generator isolates its own servers. */
export const tables: Suite[] = RELEASES.map((release) => ({
  name: `tables-${release}`,
  description: `The committed API tables are those that Kubernetes ${release} generates`,
  covers: API,
  command: node('test/generator/main.ts', PATCH_VERSIONS[release], '--check'),
  requires: [program('go'), networkNamespace],
}));

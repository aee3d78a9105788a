import { versionInfo } from '../../src/machinery/api/version.ts';
import { networkNamespace, program } from '../runner/requirements.ts';
import { node, type Suite } from '../runner/suite.ts';

const servedRelease = String(versionInfo.gitVersion).split('+')[0]!;

/** Checks the committed tables against the release that Gunwale serves. The generator isolates its own servers. */
export const tables: Suite = {
  name: 'tables',
  command: node('test/generator/main.ts', servedRelease, '--check'),
  requires: [program('go'), networkNamespace],
};

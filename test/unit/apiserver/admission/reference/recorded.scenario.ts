/** `recorded.guards.test.ts` has the default release. */
import { describe, test } from 'vitest';
import { DEFAULT_RELEASE, RELEASES } from '../../../../../src/machinery/api/releases.ts';
import { expectRecorded } from './replay.ts';
import { scenarios } from './scenarios.ts';

const others = RELEASES.filter((release) => release !== DEFAULT_RELEASE);

describe.each(others)('admission responds as kube-apiserver %s', (release) => {
  test.each(Object.keys(scenarios))('%s', (name) => expectRecorded(name, release));
});

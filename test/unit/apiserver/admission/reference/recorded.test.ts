/** `recorded.guards.test.ts` has the default release. */
import { describe } from 'vitest';
import { DEFAULT_RELEASE, RELEASES } from '../../../../../src/machinery/api/releases.ts';
import { replayRecordings } from './replay.ts';

const others = RELEASES.filter((release) => release !== DEFAULT_RELEASE);

describe.each(others)('admission responds as kube-apiserver %s', replayRecordings);

import { describe } from 'vitest';
import { DEFAULT_RELEASE } from '../../../../../src/machinery/api/releases.ts';
import { replayRecordings } from './replay.ts';

describe('admission responds as kube-apiserver', () => replayRecordings(DEFAULT_RELEASE));

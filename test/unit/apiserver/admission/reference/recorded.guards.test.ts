import { describe, test } from 'vitest';
import { DEFAULT_RELEASE } from '../../../../../src/machinery/api/releases.ts';
import { expectRecorded } from './replay.ts';
import { scenarios } from './scenarios.ts';

describe('admission responds as kube-apiserver', () => {
  test.each(Object.keys(scenarios))('%s', (name) => expectRecorded(name, DEFAULT_RELEASE));
});

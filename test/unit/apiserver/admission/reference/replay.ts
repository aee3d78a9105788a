import { expect } from 'vitest';
import type { Release } from '../../../../../src/machinery/api/releases.ts';
import { testApp } from '../../../../support/app.ts';
import { temporaryFolder } from '../../../../support/temporary.ts';
import { makeConfig } from '../../authn/support.ts';
import { settingsFor } from '../../features/support.ts';
import { readRecording } from './recordings.ts';
import { scenarios } from './scenarios.ts';
import { flagsOf, run } from './steps.ts';
import { respondTo } from './webhook.ts';

const { serviceAccountKeys } = await makeConfig();

/** Runs a scenario, and compares its results with the recording of that release. */
export async function expectRecorded(name: string, release: Release): Promise<void> {
  const [scenario, now] = [scenarios[name]!, new Date()];
  const settings = settingsFor(...flagsOf(scenario, temporaryFolder()), `--kubernetes-version=${release}`);
  const { call } = await testApp(
    ['default'],
    undefined,
    { ...settings, serviceAccountKeys },
    {
      // A rate limit must not recover between two steps.
      now: () => now,
      outbound: async ({ body }) => Response.json(respondTo(String(body))),
    },
  );
  const results = await run(scenario, ({ method, path, headers }, body) => call(method, path, body, headers));
  expect(results).toEqual(readRecording(name, release));
}

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { RELEASES } from '../../../../../src/machinery/api/releases.ts';
import { testApp } from '../../../../support/app.ts';
import { makeConfig } from '../../authn/support.ts';
import { settingsFor } from '../../features/support.ts';
import { readRecording } from './recordings.ts';
import { scenarios } from './scenarios.ts';
import { flagsOf, run } from './steps.ts';
import { respondTo } from './webhook.ts';

const { serviceAccountKeys } = await makeConfig();
const now = new Date();
const folder = mkdtempSync(join(tmpdir(), 'admission-'));
afterAll(() => rmSync(folder, { recursive: true }));

describe.each(RELEASES)('admission responds as kube-apiserver %s', (release) => {
  test.each(Object.entries(scenarios))('%s', async (name, scenario) => {
    const settings = settingsFor(...flagsOf(scenario, folder), `--kubernetes-version=${release}`);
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
  });
});

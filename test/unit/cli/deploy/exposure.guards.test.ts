/** A deploy logs no credential, and opens no address that the operator has closed. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import { expect, test } from 'vitest';
import { generateRootKey } from '../../../../src/apiserver/tenants/root-key.ts';
import { withDashboardSettings } from '../../../../src/cli/deploy/dashboard.ts';
import { declareDeployFlags } from '../../../../src/cli/deploy/flags.ts';
import { planDeploy } from '../../../../src/cli/deploy/plan.ts';

const WORKER = { name: 'gunwale', main: 'worker.ts' };

test('wrangler.toml turns invocation logs off, and redacts queries', () => {
  const toml = readFileSync(join(import.meta.dirname, '../../../../wrangler.toml'), 'utf8');
  const observability = toml.split('\n[').find((table) => table.startsWith('observability]'));
  expect(observability).toMatch(/^redact_query_string = true$/m);
  expect(observability).toMatch(/^logs = .*\binvocation_logs = false\b/m);
});

test("the dashboard's settings do not turn them on again", () => {
  const own = { enabled: true, redact_query_string: true, logs: { enabled: true, invocation_logs: false } };
  const config = { ...WORKER, observability: own };
  const logs = { enabled: true, invocation_logs: true, head_sampling_rate: 0.1 };
  const dashboard = { observability: { enabled: true, redact_query_string: false, logs } };
  expect(withDashboardSettings(config, dashboard)).toMatchObject({
    observability: { redact_query_string: true, logs: { invocation_logs: false, head_sampling_rate: 0.1 } },
  });
});

test.each([false, true])('a deploy keeps workers.dev and preview URLs as they are: %s', async (isOn) => {
  const command = new Command();
  const flags = declareDeployFlags(command);
  command.parse(['--domain', 'k8s.example.test'], { from: 'user' });
  const { config } = await planDeploy({
    flags: flags(),
    config: WORKER,
    record: { flags: {} },
    rootKey: generateRootKey(),
    egressKey: undefined,
    deployed: undefined,
    dashboard: { hasSubdomain: true, worker: { workersDev: isOn, previewUrls: isOn } },
  });
  expect(config).toMatchObject({ workers_dev: isOn, preview_urls: isOn });
});

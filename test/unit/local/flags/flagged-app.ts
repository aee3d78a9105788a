import type { AppDeps } from '../../../../src/apiserver/routes/deps.ts';
import { parseFlags } from '../../../../src/local/flags/parse.ts';
import { type Settings, settingsOf } from '../../../../src/local/settings.ts';
import { type TestApp, testApp } from '../../../support/app.ts';

export const settingsFor = (line: string): Settings => settingsOf(parseFlags(line.split(' ')));

const staticTokens = 'admin,admin,,system:masters\nann,ann,';

/** An app that authenticates its clients. `call` sends the administrator's token unless given another. */
export async function flaggedApp(line: string, deps: Partial<AppDeps> = {}): Promise<TestApp> {
  const settings = settingsFor(`--admission-control=DefaultTolerationSeconds --authorization-mode=AlwaysAllow ${line}`);
  const app = await testApp([], undefined, { ...settings, staticTokens }, { ...deps, loopback: undefined as never });
  const call: TestApp['call'] = (method, path, body, headers) =>
    app.call(method, path, body, { authorization: 'Bearer admin', ...headers });
  for (const name of ['default', 'kube-system']) await call('POST', '/api/v1/namespaces', { metadata: { name } });
  return { ...app, call };
}

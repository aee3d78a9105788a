import type { AppDeps } from '../../../../src/apiserver/routes/deps.ts';
import { parseFlags } from '../../../../src/local/flags/parse.ts';
import { type Settings, settingsOf } from '../../../../src/local/settings.ts';
import { type TestApp, testApp } from '../../../support/app.ts';

export const settingsFor = (...flags: string[]): Settings => settingsOf(parseFlags(flags));

export const appWith = (flags: string[], deps: Partial<AppDeps> = {}): Promise<TestApp> =>
  testApp(['default'], undefined, settingsFor(...flags), deps);

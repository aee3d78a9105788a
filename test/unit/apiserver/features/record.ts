/**
 * Records a profile against a fresh kube-apiserver of the release that its flags name, or else of the default one:
 *
 *     node test/unit/apiserver/features/record.ts PROFILE              # prints the flags to start it with
 *     node test/unit/apiserver/features/record.ts PROFILE URL TOKEN    # NODE_EXTRA_CA_CERTS names its certificate
 */

import { writeFileSync } from 'node:fs';
import { profiles } from './profiles.ts';
import { run, type Send } from './steps.ts';

const [name = '', url, token] = process.argv.slice(2);
const profile = profiles[name];
if (profile === undefined) throw new Error(`the profile must be one of ${Object.keys(profiles).join(', ')}`);

const send: Send = async ({ method, path, body, headers }) => {
  const common = { accept: 'application/json', 'content-type': 'application/json', 'user-agent': 'test/1' };
  const response = await fetch(url + path, {
    method,
    headers: { ...common, authorization: `Bearer ${token}`, ...headers },
    body: body === undefined ? null : JSON.stringify(body),
  });
  const text = await response.text();
  return { status: response.status, headers: response.headers, body: text.startsWith('{') ? JSON.parse(text) : text };
};

if (url === undefined) console.log(profile.flags.filter((flag) => !flag.startsWith('--kubernetes-version')).join(' '));
else {
  const lines = (await run(profile.steps, send)).map((result) => `${JSON.stringify(result)}\n`);
  writeFileSync(`${import.meta.dirname}/recorded/${name}.jsonl`, lines.join(''));
}

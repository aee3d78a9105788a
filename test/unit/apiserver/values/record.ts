/**
 * Records the responses of a fresh kube-apiserver on amd64:
 * `NODE_EXTRA_CA_CERTS=CA_FILE TOKEN=ADMIN_TOKEN node test/unit/apiserver/values/record.ts URL [SUITE...]`
 */
import { writeFileSync } from 'node:fs';
import * as numbers from './numbers.ts';
import { Probe } from './probe.ts';
import * as text from './text.ts';

const [url, ...chosen] = process.argv.slice(2);
const authorization = `Bearer ${process.env.TOKEN}`;
const escaped = (c: string): string => `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`;

for (const [name, suite] of Object.entries({ ...text, ...numbers })) {
  if (chosen.length > 0 && !chosen.includes(name)) continue;
  const probe = new Probe((path, init) => fetch(url + path, { ...init, headers: { ...init.headers, authorization } }));
  await suite(probe);
  const json = JSON.stringify(probe.answers, null, 2).replace(/[\x7f-\uffff]/g, escaped);
  writeFileSync(`${import.meta.dirname}/recorded/${name}.json`, `${json}\n`);
}

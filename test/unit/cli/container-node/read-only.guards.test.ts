/** What runc gets to see of a container that mounts the host's folders. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { wrapRunc } from '../../../../src/cli/container-node/read-only.ts';
import { temporaryFolder } from '../../../support/temporary.ts';

const MOUNTS = [
  { path: '/my site', isReadOnly: true },
  { path: '/my site/uploads', isReadOnly: false },
];

const PARTS = '/var/lib/kubelet/pods/uid/volume-subpaths/data/main';
const TABLE = String.raw`
1 0 8:1 /home/me/volume /var rw
2 0 8:1 /home/me /my\040site ro
3 2 8:1 /home/me/files /my\040site/uploads rw
4 1 8:1 /home/me/docs ${PARTS}/0 rw
5 1 8:1 /home/me/files/a ${PARTS}/1 rw
6 1 8:1 /home/me/volume/a ${PARTS}/2 rw
7 1 8:10 /home/me/docs ${PARTS}/3 rw
`;

const configOf = (modes: Record<string, string>): string => {
  const mounts = Object.entries(modes).map(([source, mode]) => ({ source, options: ['rbind', mode] }));
  return `{"limit":18446744073709551615,"mounts":${JSON.stringify(mounts)}}`;
};

test("a pod that does not ask for readOnly gets the host's read-only mount read-only", () => {
  const wanted = {
    '/my site': 'ro',
    '/my site/a': 'ro',
    '/my site/uploads/a': 'rw',
    '/my site-other': 'rw',
    [`${PARTS}/0`]: 'ro',
    [`${PARTS}/1`]: 'rw',
    [`${PARTS}/2`]: 'rw',
    [`${PARTS}/3`]: 'rw',
  };
  const asked = Object.fromEntries(Object.keys(wanted).map((source) => [source, 'rw']));
  const folder = temporaryFolder({ 'config.json': configOf(asked), table: TABLE });
  writeFileSync(join(folder, 'runc'), '#!/bin/sh\necho "$@"; /bin/cat "$5/config.json"\n', { mode: 0o755 });
  const args = ['--root', '/state', 'create', '--bundle', folder, 'id'];
  const seen = execFileSync(wrapRunc(MOUNTS, folder, join(folder, 'table'))!, args, {
    env: { PATH: folder },
    encoding: 'utf8',
  });
  expect(seen).toBe(`${args.join(' ')}\n${configOf(wanted)}`);
});

test('a node without read-only mounts calls runc itself', () => {
  expect(wrapRunc(MOUNTS.slice(1), temporaryFolder())).toBeUndefined();
});

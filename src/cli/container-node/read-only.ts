/**
 * Keeps the host's read-only mounts read-only in pods. containerd asks for "rw" unless the pod says `readOnly`, and runc
 * then lifts the flag from its copy of the mount. So a script before runc corrects each container's configuration.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { shellWord } from '../../util/shell.ts';
import type { HostMount } from './protocol.ts';

/** Gets the mounts, the mount table's path and runc's arguments. The node's own program would take much longer to load. */
const CORRECTION = String.raw`
  const { readFileSync, writeFileSync } = require('node:fs');
  const mounts = JSON.parse(process.argv[1]);
  const file = process.argv[process.argv.indexOf('--bundle') + 1] + '/config.json';
  const around = (inner, candidates) =>
    candidates
      .filter(({ path }) => (inner + '/').startsWith(path + '/'))
      .sort((a, b) => b.path.length - a.path.length || a.isReadOnly - b.isReadOnly)[0];

  // The kubelet mounts a subPath elsewhere, so only its device and its path there say where it is from.
  const origins = new Map();
  const decoded = (text) => text.replace(/\\(\d{3})/g, (_, code) => String.fromCharCode(parseInt(code, 8)));
  for (const line of readFileSync(process.argv[2], 'utf8').trim().split('\n')) {
    const [, , device, root, point] = line.split(' ');
    origins.set(decoded(point), device + root.replace(/\/$/, ''));
  }
  // A folder of the host may contain the node's own volume.
  const byOrigin = [...mounts, { path: '/var', isReadOnly: false }]
    .filter(({ path }) => origins.has(path))
    .map((mount) => ({ ...mount, path: origins.get(mount.path) }));
  const isReadOnly = (source = '') =>
    (source.includes('/volume-subpaths/') ? around(origins.get(source), byOrigin) : around(source, mounts))?.isReadOnly;

  // JSON.parse would round limits of 64 bits.
  const exactly = (_, value, { source }) => (typeof value === 'number' ? JSON.rawJSON(source) : value);
  const config = JSON.parse(readFileSync(file, 'utf8'), exactly);
  for (const mount of config.mounts ?? [])
    if (isReadOnly(mount.source)) mount.options = mount.options?.map((option) => (option === 'rw' ? 'ro' : option));
  writeFileSync(file, JSON.stringify(config));
`;

/** Returns the program that containerd is to call in place of runc, if it needs one. The paths must have no links. */
export function wrapRunc(
  mounts: readonly HostMount[],
  folder: string = '/run/gunwale',
  mountTable: string = '/proc/self/mountinfo',
): string | undefined {
  if (!mounts.some(({ isReadOnly }) => isReadOnly)) return undefined;
  const correct = [process.execPath, '--eval', CORRECTION, '--', JSON.stringify(mounts), mountTable].map(shellWord);
  const lines = ['#!/bin/sh', `case " $* " in *" create --bundle "*) ${correct.join(' ')} "$@" || exit ;; esac`];
  const path = join(folder, 'read-only-runc');
  writeFileSync(path, [...lines, 'exec runc "$@"\n'].join('\n'), { mode: 0o755 });
  return path;
}

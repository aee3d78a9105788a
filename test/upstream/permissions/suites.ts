import { forEachRelease } from '../../reference/release.ts';
import { networkNamespace, program } from '../../runner/requirements.ts';
import { node, type Suite } from '../../runner/suite.ts';
import { buildPrograms } from '../programs.ts';
import { FULL_SEEDS } from './seeds.ts';

const suite = (name: string, file: string, ...args: string[]): Suite => ({
  name,
  command: node(`test/upstream/permissions/${file}`, ...args),
  isolate: true,
  requires: [networkNamespace],
});

const withReference = (base: Suite): Suite => ({
  ...base,
  prepare: [buildPrograms(['kube-apiserver', 'etcd'])],
  requires: [networkNamespace, program('go')],
});

const live = (target: string, seeds: string): Suite =>
  withReference(suite(`permissions-${target}`, 'main.ts', '--live', `--target=${target}`, `--seeds=${seeds}`));

/** These need no reference. */
export const permissionsShort = (): Suite[] => [
  suite('permissions', 'main.ts'),
  suite('permissions-owners', 'owners/main.ts'),
];

export const permissionsFull = (): Suite[] => [
  ...forEachRelease([live('default', FULL_SEEDS), live('created', '2'), live('edge', '3')]),
  suite('permissions-owners-isolated', 'owners/main.ts', '--seeds=2', '--', '--isolate-clusters'),
  withReference(suite('permissions-sensitivity', 'sensitivity.ts')),
];

import { forEachRelease } from '../../reference/release.ts';
import { API, MANAGEMENT } from '../../runner/areas.ts';
import { networkNamespace, program } from '../../runner/requirements.ts';
import { node, type Suite } from '../../runner/suite.ts';
import { buildPrograms } from '../programs.ts';
import { FULL_SEEDS } from './seeds.ts';

const suite = (name: string, description: string, file: string, ...args: string[]): Suite => ({
  name,
  description,
  covers: [...API, ...MANAGEMENT],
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
  withReference(
    suite(
      `permissions-${target}`,
      `Users with few rights get what a running kube-apiserver gives them, on the target "${target}"`,
      'main.ts',
      '--live',
      `--target=${target}`,
      `--seeds=${seeds}`,
    ),
  );

/** These need no reference. */
export const permissionsShort = (): Suite[] => [
  suite('permissions', 'Users with few rights get what kube-apiserver was recorded to give them', 'main.ts'),
  suite('permissions-owners', "No owner of a cluster sees or changes anything of another's", 'owners/main.ts'),
];

export const permissionsFull = (): Suite[] => [
  ...forEachRelease([live('default', FULL_SEEDS), live('created', '2'), live('edge', '3')]),
  suite(
    'permissions-owners-isolated',
    'Owners are kept apart with an isolate per cluster',
    'owners/main.ts',
    '--seeds=2',
    '--',
    '--isolate-clusters',
  ),
  withReference(
    suite('permissions-sensitivity', 'The checks of permissions find the routing faults of 0.2.0', 'sensitivity.ts'),
  ),
];

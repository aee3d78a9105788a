/** The suites with nodes in containers. They share one Podman, so none runs beside another. */

import { helmSource } from '../edge/acceptance/helm.ts';
import { nodeRequirements } from '../node/requirements.ts';
import { CONTROL_PLANE } from '../node/suites.ts';
import { chromium } from '../runner/chromium.ts';
import { networkNamespace, program } from '../runner/requirements.ts';
import { measurement, node, type Suite, vitest } from '../runner/suite.ts';
import { buildPrograms } from '../upstream/programs.ts';

const base = {
  isolate: true,
  inMemory: false,
  requires: [...nodeRequirements, networkNamespace, helmSource, chromium],
  prepare: [node('test/containers/prepare.ts'), node('test/edge/acceptance/install-helm.ts')],
};

const files = (name: string, file: string): Suite => ({ ...base, name, command: vitest('containers', file) });

export const containersShort = (): Suite => files('containers', 'manual');

export const containersFull = (): Suite[] => [
  files('containers-lifecycle', 'lifecycle'),
  files('containers-ingress', 'ingress.containers'),
  files('containers-host', 'host.containers'),
  {
    ...files('containers-cgroup-v2', 'cgroup-v2'),
    requires: [...base.requires, program('qemu-system-x86_64'), program('mkfs.ext4')],
    prepare: [node('test/containers/prepare.ts', 'guest')],
  },
  {
    ...base,
    name: 'bench-containers',
    command: node('test/bench/containers.ts'),
    requires: [...base.requires, program('go'), program('curl')],
    prepare: [...base.prepare, buildPrograms(CONTROL_PLANE)],
    ...measurement,
  },
];

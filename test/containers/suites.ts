/** The suites with nodes in containers. They share one Podman, so none runs beside another. */

import { helmSource } from '../edge/acceptance/helm.ts';
import { nodeRequirements } from '../node/requirements.ts';
import { CONTROL_PLANE } from '../node/suites.ts';
import { ACTION, CONTROLLERS, MANAGEMENT, MANUAL, NODES } from '../runner/areas.ts';
import { chromium } from '../runner/chromium.ts';
import { networkNamespace, program } from '../runner/requirements.ts';
import { measurement, node, type Suite, vitest } from '../runner/suite.ts';
import { buildPrograms } from '../upstream/programs.ts';

const base = {
  covers: [...MANUAL, ...NODES, ...MANAGEMENT, ...CONTROLLERS, ...ACTION, 'src/testing'],
  isolate: true,
  inMemory: false,
  requires: [...nodeRequirements, networkNamespace, helmSource, chromium],
  prepare: [node('test/containers/prepare.ts'), node('test/edge/acceptance/install-helm.ts')],
};

function oneFile(name: string, description: string, file: string): Suite {
  return { ...base, name, description, command: vitest('containers', `test/containers/${file}`) };
}

export const containersShort = (): Suite =>
  oneFile(
    'containers',
    "The manual's commands for container nodes work, also after a restart and SIGKILL",
    'manual.scenario.ts',
  );

export const containersFull = (): Suite[] => [
  oneFile(
    'containers-lifecycle',
    'Container nodes follow the operations on their clusters, and failed starts say why',
    'lifecycle.slow.ts',
  ),
  {
    ...oneFile(
      'containers-stops',
      'Pods get their grace periods, and no stop or start loses data in silence',
      'stops.slow.ts',
    ),
    prepare: [node('test/containers/prepare.ts', 'released')],
  },
  {
    ...oneFile(
      'containers-upgrade',
      'Hosts, servers and data folders of 0.4.0 run pods with this release, and keep their data',
      'upgrade.slow.ts',
    ),
    prepare: [node('test/containers/prepare.ts', 'released')],
  },
  {
    ...oneFile(
      'containers-features',
      "Container nodes have load balancers, the host's settings and containerd 2's features, and hold their memory",
      'features.slow.ts',
    ),
    requires: [...base.requires, program('curl')],
    prepare: [node('test/containers/prepare.ts', 'matching')],
  },
  oneFile(
    'containers-ingress',
    'A chart on container nodes works in a browser through a private link',
    'ingress.slow.ts',
  ),
  {
    ...base,
    name: 'containers-routes',
    description: 'Three public charts serve requests through their HTTPRoutes, and Flagger releases a canary',
    command: vitest('containers', 'test/containers/routes.slow.ts', 'test/containers/canary.slow.ts'),
    prepare: [node('test/containers/prepare.ts', 'charts'), node('test/edge/acceptance/install-helm.ts')],
  },
  oneFile(
    'containers-report',
    "The report and the Cluster's condition request URLs and webhooks, and follow a real kubelet",
    'report.slow.ts',
  ),
  oneFile(
    'containers-host',
    'A node host serves a deployment on the edge rig, with the pull request workflow',
    'host.slow.ts',
  ),
  {
    ...oneFile(
      'containers-cgroup-v2',
      'Docker and Podman, also rootless, run pods and enforce NetworkPolicies in an emulated machine',
      'cgroup-v2.slow.ts',
    ),
    requires: [...base.requires, program('qemu-system-x86_64'), program('mkfs.ext4')],
    prepare: [node('test/containers/prepare.ts', 'guest')],
  },
  {
    ...base,
    name: 'bench-containers',
    description: 'Measures container nodes',
    covers: [],
    command: node('test/bench/containers.ts'),
    requires: [...base.requires, program('go'), program('curl')],
    prepare: [...base.prepare, buildPrograms(CONTROL_PLANE)],
    ...measurement,
  },
  {
    ...base,
    name: 'bench-cost-containers',
    description: 'Measures the cost of a cluster with three container nodes',
    covers: [],
    // Kubelets report their status every 5 minutes, and restart their watches within 10.
    command: node('test/bench/cost.ts', '--containers', '--seconds=600'),
    ...measurement,
  },
];

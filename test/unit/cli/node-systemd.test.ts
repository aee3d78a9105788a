import { expect, test } from 'vitest';
import { unitsOf } from '../../../src/cli/node/systemd.ts';

const valuesOf = (unit: string, name: string): string[] => unit.match(new RegExp(`(?<=^${name}=).*`, 'gm')) ?? [];

test('the units name the node, its state folder and the programs', () => {
  const { agent, kubelet } = unitsOf({ name: 'a.example', stateDir: '/srv/state' }, '/opt/kubelet');
  expect(valuesOf(agent, 'ExecStart')).toEqual([expect.stringMatching(/local\.mjs"? agent --state-dir \/srv\/state$/)]);
  expect(valuesOf(agent, 'ReadWritePaths')).toEqual(['/srv/state']);
  expect(valuesOf(kubelet, 'ExecStart')).toEqual([
    '',
    '/opt/kubelet --hostname-override a.example --config /srv/state/kubelet.yaml --kubeconfig /srv/state/kubelet.kubeconfig' +
      ' --config-dir /etc/kubernetes/kubelet.conf.d $KUBELET_EXTRA_ARGS',
  ]);
});

test('with a pod network, the agent may also write the CNI configuration', () => {
  const { agent } = unitsOf({ name: 'a', stateDir: '/srv/state', podNetwork: true }, '/opt/kubelet');
  expect(valuesOf(agent, 'ReadWritePaths')).toEqual(['/srv/state -/etc/cni/net.d']);
});

test('systemd expands nothing in a path', () => {
  const { agent } = unitsOf({ name: 'a', stateDir: '/a b/%h/$HOME/$&/"\nUser=x' }, '/opt/kubelet');
  expect(agent).toContain(' --state-dir "/a b/%%h/$$HOME/$$&/\\"\\nUser=x"\n');
  expect(valuesOf(agent, 'User')).toEqual([]);
});

import { API, CONTROLLERS, LOCAL } from '../../runner/areas.ts';
import { program } from '../../runner/requirements.ts';
import { node, type Suite } from '../../runner/suite.ts';
import { buildPrograms } from '../programs.ts';

export const certificates: Suite = {
  name: 'certificates',
  description: 'Unusual certificate requests and client certificates are treated as upstream treats them',
  covers: [...API, ...CONTROLLERS, ...LOCAL],
  command: node('test/upstream/certificates/main.ts'),
  isolate: true,
  prepare: [buildPrograms(['kube-apiserver', 'etcd', 'kube-controller-manager'])],
  requires: [program('go')],
};

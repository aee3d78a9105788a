import { program } from '../../runner/requirements.ts';
import { node, type Suite } from '../../runner/suite.ts';
import { buildPrograms } from '../programs.ts';

/** Unusual certificate requests and client certificates, against the reference. */
export const certificates: Suite = {
  name: 'certificates',
  command: node('test/upstream/certificates/main.ts'),
  isolate: true,
  prepare: [buildPrograms(['kube-apiserver', 'etcd', 'kube-controller-manager'])],
  requires: [program('go')],
};

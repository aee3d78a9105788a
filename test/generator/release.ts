import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { CHECKOUT, execute } from '../runner/execute.ts';

/** A Kubernetes release whose programs are built. */
export interface Release {
  /** Such as `1.36.3`. */
  version: string;
  /** The folder of kube-apiserver, etcd and inspect. */
  programs: string;
  /** The folder of the Go module that they were built with. */
  module: string;
}

const BUILD = join(CHECKOUT, 'test/reference/build.sh');

/** Downloads and builds what is missing. It needs the host's network. */
export async function buildRelease(version: string): Promise<Release> {
  const env = { KUBERNETES_VERSION: version };
  const paths = spawnSync('bash', [BUILD, '--paths'], { env: { ...process.env, ...env }, encoding: 'utf8' });
  if (paths.status !== 0) throw paths.error ?? new Error(paths.stderr.trim());
  const [programs = '', module = ''] = paths.stdout.split('\n');
  const { error } = await execute(['bash', BUILD, 'kube-apiserver', 'etcd', 'inspect'], { env });
  if (error !== undefined) throw new Error(`Cannot build Kubernetes ${version}: ${error}.`);
  return { version, programs, module };
}

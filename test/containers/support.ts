/** Runs commands as a user whose only engine is the tests' Podman. */

import { symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { onTestFinished } from 'vitest';
import { HOST_LABEL } from '../../src/cli/host/engine.ts';
import { shellWord } from '../../src/util/shell.ts';
import { launch, outputOf, type Running } from '../e2e/cli/run.ts';
import { findHelm } from '../edge/acceptance/helm.ts';
import { GUNWALE } from '../node/join.ts';
import { CHECKOUT } from '../runner/execute.ts';
import { codeBlocksOf, readPage } from '../support/markdown.ts';
import { temporaryFolder } from '../support/temporary.ts';
import { ENGINE_FOLDER, podman } from './podman.ts';

export const PATH = [ENGINE_FOLDER, dirname(findHelm() ?? 'helm'), process.env.PATH].join(delimiter);

/** The manual's commands say `docker`. */
export const AS_DOCKER = 'docker() { podman "$@"; }\n';

/** A working folder with the manual's examples, in which `gunwale` is a command. It ends with the test. */
export class Workplace {
  readonly folder: string = temporaryFolder();
  readonly env: NodeJS.ProcessEnv;

  /** `root` has the manual. */
  constructor(env: NodeJS.ProcessEnv = {}, root: string = CHECKOUT) {
    const bin = temporaryFolder();
    writeFileSync(join(bin, 'gunwale'), `#!/bin/sh\nexec ${GUNWALE.map(shellWord).join(' ')} "$@"\n`, { mode: 0o755 });
    symlinkSync(join(root, 'docs'), join(this.folder, 'docs'));
    const KUBECONFIG = join(this.folder, '.gunwale/kubeconfig');
    this.env = { PATH: bin + delimiter + PATH, KUBECONFIG, TMPDIR: temporaryFolder(), ...env };
  }

  start(script: string): Running {
    const running = launch(['bash', '-ec', AS_DOCKER + script], this.folder, this.env);
    onTestFinished(async () => void (await running.stop()));
    return running;
  }

  run(script: string): Promise<string> {
    return outputOf(this.start(script));
  }

  /** Resolves when the server is ready. */
  async serve(command: string): Promise<Running> {
    const running = this.start(`exec ${command}`);
    await running.printed('kubectl get');
    return running;
  }
}

const lines = (output: string): string[] => output.split('\n').filter(Boolean).sort();

/** The names of all nodes' containers, without their host's id. */
export const containers = async (): Promise<string[]> =>
  lines(await podman('ps', '--all', `--filter=label=${HOST_LABEL}`, '--format={{.Names}}')).map((name) =>
    name.slice(0, -13),
  );

export const volumes = async (): Promise<string[]> => lines(await podman('volume', 'ls', '--quiet'));

/** Removes what an earlier test has kept. */
export async function cleanEngine(): Promise<void> {
  await podman('rm', '--all', '--force', '--volumes', '--time=0');
  await podman('volume', 'prune', '--force');
}

/** A script that starts a pod of the small image, and waits for it. */
export const runPod = (name: string, node: string, script: string): string => `
  kubectl run ${name} --image=busybox:1.37 --overrides='{"spec":{"nodeName":"${node}"}}' -- sh -c ${shellWord(script)}
  kubectl wait --for=condition=Ready --timeout=3m pod/${name}
`;

export const scriptsOf = (page: string, root?: string): string[] =>
  codeBlocksOf(readPage(page, root)).flatMap(({ language, text }) => (language === 'sh' ? [text] : []));

/** A pod whose one container runs a script in the small image. */
export const podOf = (name: string, script: string, spec: object = {}, container: object = {}): object => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name, labels: { app: name } },
  spec: {
    terminationGracePeriodSeconds: 0,
    containers: [{ name: 'main', image: 'busybox:1.37', command: ['sh', '-c', script], ...container }],
    ...spec,
  },
});

/** A script that applies objects. */
export const apply = (...items: object[]): string =>
  `echo ${shellWord(JSON.stringify({ apiVersion: 'v1', kind: 'List', items }))} | kubectl apply -f -\n`;

export const untilReady = (...pods: string[]): string =>
  `kubectl wait --for=condition=Ready --timeout=10m pod ${pods.join(' ')}\n`;

/** The parts of a pod that mount a path of its node at /data. */
export const hostPath = (path: string): [spec: object, container: object] => [
  { volumes: [{ name: 'data', hostPath: { path } }] },
  { volumeMounts: [{ name: 'data', mountPath: '/data' }] },
];

export const serviceOf = (name: string, spec: object = {}): object => ({
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { name },
  spec: { selector: { app: name }, ports: [{ port: 80 }], ...spec },
});

export const policyOf = (name: string, app: string, spec: object): object => ({
  apiVersion: 'networking.k8s.io/v1',
  kind: 'NetworkPolicy',
  metadata: { name },
  spec: { podSelector: { matchLabels: { app } }, ...spec },
});

export const webServer = (page: string): string => `echo ${page} >/tmp/index.html; exec httpd -f -p 80 -h /tmp`;

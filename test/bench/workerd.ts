/** The deploy bundle on bare workerd: no TLS proxy, no rig, default V8 flags. */

import { mkdirSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, join } from 'node:path';
import { generateRootKey, operatorToken } from '../../src/apiserver/tenants/root-key.ts';
import { writePrivately } from '../../src/local/files/files.ts';
import { kubeconfig, OPERATOR_KUBECONFIG, operatorKubeconfig } from '../../src/local/kubeconfig/kubeconfig.ts';
import { clusterKeys } from '../../src/local/pki/certificates.ts';
import type { Placement } from '../../src/protocol/groups/placement.ts';
import { Api } from '../e2e/api.ts';
import { type Bundle, buildBundle } from '../edge/rig/bundle.ts';
import { startLocalCluster } from '../support/local-cluster.ts';
import { freePort } from '../support/ports.ts';
import { bearer, Processes, type Server } from './processes.ts';

export const WORKERD: string = createRequire(import.meta.url)('workerd').default;
const PLACEMENT: Placement = { replicas: 3, locations: ['enam', 'wnam', 'weur'] };

/** Writes the modules into `folder`, and returns the fields of a worker's configuration that load them. */
export function writeModules(folder: string, { modules, main, compatibilityDate, compatibilityFlags }: Bundle): string {
  const entries = modules
    .toSorted((a, b) => Number(b.name === main) - Number(a.name === main))
    .map(({ name, type, contents }) => {
      const file = basename(name);
      writeFileSync(join(folder, file), contents);
      return `(name = "${file}", ${type === 'ESModule' ? 'esModule' : type.toLowerCase()} = embed "${file}")`;
    });
  return `modules = [${entries}], compatibilityDate = "${compatibilityDate}",
    compatibilityFlags = ${JSON.stringify(compatibilityFlags)}`;
}

function writeConfig(folder: string, bundle: Bundle, port: number, rootKey: string): string {
  const variables = { ...bundle.vars, GUNWALE_ROOT_KEY: rootKey, GUNWALE_PLACEMENT: JSON.stringify(PLACEMENT) };
  const objects = Object.entries(bundle.durableObjects);
  const bindings = [
    ...Object.entries(variables).map(([name, text]) => `(name = "${name}", text = ${JSON.stringify(text)})`),
    ...objects.map(([name, className]) => `(name = "${name}", durableObjectNamespace = "${className}")`),
  ];
  const namespaces = objects.map(([, name]) => `(className = "${name}", uniqueKey = "${name}", enableSql = true)`);
  const file = join(folder, 'config.capnp');
  mkdirSync(join(folder, 'objects'));
  writePrivately(
    file,
    `using Workerd = import "/workerd/workerd.capnp";
    const config :Workerd.Config = (
      services = [
        (name = "main", worker = (${writeModules(folder, bundle)}, bindings = [${bindings}],
          durableObjectNamespaces = [${namespaces}], durableObjectStorage = (localDisk = "disk"))),
        (name = "disk", disk = (path = "objects", writable = true)),
        (name = "internet", network = (allow = []))],
      sockets = [(name = "https", address = "127.0.0.1:${port}", service = "main", https = (tlsOptions = (
        keypair = (privateKey = embed "pki/server.key", certificateChain = embed "pki/server.crt"))))]);`,
  );
  return file;
}

/** For comparison: `npm start`. */
export async function startLocal(folder: string, args: string[] = []): Promise<Server> {
  const cluster = await startLocalCluster(args, folder);
  process.once('exit', () => cluster.child.kill());
  const run = cluster.run();
  const pids = [...new Set([run.launcher, ...Object.values(run.processes)])];
  return {
    kubeconfig: run.kubeconfig,
    pids,
    roles: { launcher: run.launcher, ...run.processes },
    stop: async () => void (await cluster.stop()),
  };
}

export interface DeployedOptions {
  /** Default: this checkout's. */
  bundle?: Bundle;
  inspectorPort?: number;
}

/** Starts three replicas with their data in the new `folder`, and creates the cluster as `gunwale deploy` does. */
export async function startDeployed(folder: string, { bundle, inspectorPort }: DeployedOptions = {}): Promise<Server> {
  bundle ??= await buildBundle();
  const { ca } = await clusterKeys(join(folder, 'pki'), ['127.0.0.1']);
  const [port, rootKey, file] = [await freePort(), generateRootKey(), join(folder, 'kubeconfig')];
  const logIn = (token: string): void =>
    writePrivately(file, kubeconfig(`https://127.0.0.1:${port}`, ca.cert, { token }));
  const processes = new Processes(folder);
  const inspector = inspectorPort === undefined ? [] : [`--inspector-addr=127.0.0.1:${inspectorPort}`];
  processes.start(WORKERD, ['serve', writeConfig(folder, bundle, port, rootKey), ...inspector]);
  const operator = await operatorToken(rootKey);
  logIn(operator);
  writePrivately(
    join(folder, OPERATOR_KUBECONFIG),
    await operatorKubeconfig(`https://127.0.0.1:${port}`, ca.cert, rootKey),
  );
  const api = new Api(file);
  const body = { settings: { serverCA: ca.cert } };
  const created = await processes.waitFor(() => api.put('/gunwale/v1/clusters/default', body, bearer(operator)));
  logIn(created.json.adminToken);
  await processes.waitFor(() => api.get('/readyz', bearer(created.json.adminToken)));
  return { kubeconfig: file, pids: processes.pids, stop: () => processes.stop() };
}

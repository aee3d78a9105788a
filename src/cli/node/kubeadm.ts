/** Prepares cluster `default` for `kubeadm join`. */
import { createHash, randomInt, type X509Certificate } from 'node:crypto';
import { parseBundle } from '../../local/pki/x509.ts';
import { UsageError } from '../../local/usage.ts';
import { formatTime } from '../../machinery/api/time.ts';
import { shellWord } from '../../util/shell.ts';
import { Client, hasStatus, ignoreStatus, isLoopback, RequestError } from '../shared/client.ts';
import { getCluster } from '../shared/cluster-api.ts';
import { systemClient } from '../shared/management.ts';
import { retry } from '../shared/retry.ts';
import { clusterUrl, findTarget, type TargetFlags } from '../shared/target.ts';
import { serviceNetwork } from './cluster-network.ts';
import { BOOTSTRAP_GROUP, kubeadmObjects } from './kubeadm-objects.ts';

const CLUSTER_INFO = '/api/v1/namespaces/kube-public/configmaps/cluster-info';
const SYSTEM = '/api/v1/namespaces/kube-system';
const KUBEADM_CONFIG = `${SYSTEM}/configmaps/kubeadm-config`;
const SIGNING_MS = 15_000;
const USE_AGENT = 'or leave out --kubeadm to join through the agent';

interface ConfigMap {
  data?: Record<string, string>;
}

/** Returns the command to run on a node. Objects that exist are kept, but for the version and the public kubeconfig. */
export async function kubeadmJoinCommand(name: string, flags: TargetFlags, lifetimeSeconds: number): Promise<string> {
  if (name !== 'default')
    throw new UsageError(`kubeadm cannot join a cluster under a path (/clusters/${name}). Use default, ${USE_AGENT}.`);
  const system = systemClient(flags);
  const admin = system.at(clusterUrl(system.target.server, name));
  if (findTarget(flags).localData === undefined && (await getCluster(admin))?.clientCertificates === false)
    throw new UsageError(`kubeadm nodes need client certificates. Deploy with --client-certificates, ${USE_AGENT}.`);
  const [address, authorities, network, { gitVersion }] = await Promise.all([
    publicAddress(admin),
    authoritiesOf(admin),
    serviceNetwork(admin),
    admin.json<{ gitVersion: string }>('GET', '/version'),
  ]);
  const authority = authorities.join('');
  const visitor = await anonymousClient(address, authority);
  for (const [collection, object] of await kubeadmObjects(address, network, gitVersion)) {
    await admin.text('POST', collection, object).catch(ignoreStatus(409));
  }
  await updateVersion(admin, gitVersion);
  await admin.text('PATCH', CLUSTER_INFO, { data: { kubeconfig: await publicKubeconfig(address, authority) } });
  const token = await createToken(admin, visitor, lifetimeSeconds);
  return `kubeadm join ${shellWord(address)} --token ${token} --discovery-token-ca-cert-hash ${pinOf(authorities[0]!)}`;
}

/** kubeadm checks its own version against this one, which an upgrade or rollback outdates. */
async function updateVersion(admin: Client, version: string): Promise<void> {
  const { parseDocument } = await import('yaml');
  const config = await admin.json<ConfigMap>('GET', KUBEADM_CONFIG);
  const document = parseDocument(config.data?.ClusterConfiguration ?? '');
  if (document.errors.length > 0 || (document.get('kubernetesVersion') ?? version) === version) return;
  document.set('kubernetesVersion', version);
  const data = { ...config.data, ClusterConfiguration: String(document) };
  await admin.text('PUT', KUBEADM_CONFIG, { ...config, data });
}

const PUBLISH_MS = 10_000;

async function publicAddress(admin: Client): Promise<string> {
  const versions = await admin.json<{ serverAddressByClientCIDRs: { serverAddress: string }[] }>('GET', '/api');
  const { hostname, port, origin } = new URL(`https://${versions.serverAddressByClientCIDRs[0]!.serverAddress}`);
  if (!isLoopback(origin)) return `${hostname}:${port || 443}`;
  throw new UsageError(
    `Nodes cannot reach the loopback address ${hostname}. Start the server with --bind-address 0.0.0.0 --advertise-address IP, ${USE_AGENT}.`,
  );
}

/** kubeadm uses one bundle for the server's certificate and for the kubelet's clients. */
async function authoritiesOf(admin: Client): Promise<X509Certificate[]> {
  const read = (): Promise<ConfigMap> => admin.json('GET', `${SYSTEM}/configmaps/kube-root-ca.crt`);
  // A control loop publishes it shortly after a new cluster is ready.
  const published = await retry(PUBLISH_MS, read, (error) => hasStatus(error, 404));
  const bundle = `${admin.target.authority ?? ''}\n${published.data?.['ca.crt'] ?? ''}`;
  const certificates = parseBundle(bundle);
  return [...new Map(certificates.map((certificate) => [certificate.fingerprint256, certificate])).values()];
}

const pinOf = ({ publicKey }: X509Certificate): string =>
  `sha256:${createHash('sha256')
    .update(publicKey.export({ type: 'spki', format: 'der' }))
    .digest('hex')}`;

/** Connects as a node would, before anything is created. */
async function anonymousClient(address: string, authority: string): Promise<Client> {
  const client = new Client({ server: `https://${address}`, authority });
  try {
    await client.text('GET', '/version');
  } catch (error) {
    if (hasStatus(error, 401))
      throw new UsageError(`kubeadm reads cluster-info anonymously. Turn on --anonymous-auth, ${USE_AGENT}.`);
    if (error instanceof RequestError && error.status === undefined)
      throw new UsageError(`Nodes would fail at ${address}. ${error.message}. Check --bind-address and --tls-san.`);
  }
  return client;
}

async function publicKubeconfig(address: string, authority: string): Promise<string> {
  const { stringify } = await import('yaml');
  const cluster = { server: `https://${address}`, 'certificate-authority-data': btoa(authority) };
  return stringify({ apiVersion: 'v1', kind: 'Config', clusters: [{ name: '', cluster }] }, { lineWidth: 0 });
}

const randomText = (length: number): string => Array.from({ length }, () => randomInt(36).toString(36)).join('');

/** A token that turns out not to work is deleted again. */
async function createToken(admin: Client, visitor: Client, lifetimeSeconds: number): Promise<string> {
  const [id, secret] = [randomText(6), randomText(16)];
  const name = `bootstrap-token-${id}`;
  await admin.text('POST', `${SYSTEM}/secrets`, {
    metadata: { name },
    type: 'bootstrap.kubernetes.io/token',
    stringData: {
      'token-id': id,
      'token-secret': secret,
      expiration: formatTime(new Date(Date.now() + lifetimeSeconds * 1000)),
      'usage-bootstrap-authentication': 'true',
      'usage-bootstrap-signing': 'true',
      'auth-extra-groups': BOOTSTRAP_GROUP,
    },
  });
  try {
    await checkToken(visitor, id, secret);
  } catch (error) {
    await admin.text('DELETE', `${SYSTEM}/secrets/${name}`).catch(() => {});
    throw error;
  }
  return `${id}.${secret}`;
}

async function checkToken(visitor: Client, id: string, secret: string): Promise<void> {
  const node = visitor.withCredentials({ authorization: `Bearer ${id}.${secret}` });
  await node.text('GET', KUBEADM_CONFIG).catch((error: unknown) => {
    if (!hasStatus(error, 401)) throw error;
    throw new UsageError(`The cluster refuses bootstrap tokens. Turn on --enable-bootstrap-token-auth, ${USE_AGENT}.`);
  });
  await retry(SIGNING_MS, async () => {
    const { data } = await visitor.json<ConfigMap>('GET', CLUSTER_INFO);
    if (data?.[`jws-kubeconfig-${id}`] === undefined)
      throw new UsageError('cluster-info was not signed for the token. Is the bootstrapsigner control loop off?');
  });
}

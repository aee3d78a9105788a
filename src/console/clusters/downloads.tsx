import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { CredentialRequest, KubeconfigResponse } from '../../apiserver/tenants/credentials.ts';
import { stringifyYaml } from '../../machinery/codec/yaml/print.ts';
import { toBase64 } from '../../util/base64.ts';
import { clusterPath } from '../access.ts';
import { asApiError } from '../api/client.ts';
import { commandLine, flag } from '../components/command.tsx';
import { Dialog } from '../components/dialog.tsx';
import { Field } from '../components/form.tsx';
import { notify } from '../components/toast.tsx';
import { bytes } from '../format.ts';
import { type ClusterProps, DURATION_HINT, secondsOf } from './lifetime.tsx';

const TRAILER_BYTES = 4096;

/** A blob has the console's origin, so its type must be one that a browser does not render. */
function save(name: string, content: BlobPart): void {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([content], { type: 'application/octet-stream' }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

function kubeconfigOf(name: string, { user, token, certificateAuthority }: KubeconfigResponse): string {
  const server = location.origin + (name === 'default' ? '' : `/clusters/${name}`);
  const authority = toBase64(new TextEncoder().encode(certificateAuthority));
  const config = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name, cluster: { server, 'certificate-authority-data': authority || undefined } }],
    users: [{ name: `${user}@${name}`, user: { token } }],
    contexts: [{ name, context: { cluster: name, user: `${user}@${name}` } }],
    'current-context': name,
  };
  return stringifyYaml(config);
}

export function KubeconfigDialog({ access, cluster }: ClusterProps): VNode {
  const { name } = cluster.metadata;
  const [userText, setUser] = useState('');
  const [groupText, setGroups] = useState('');
  const [expires, setExpires] = useState('24h');
  const user = userText.trim() || undefined;
  const groups = groupText.split(',').flatMap((group) => group.trim() || []);
  const file = `${name}.kubeconfig`;
  const submit = async (): Promise<void> => {
    const expirationSeconds = secondsOf(expires);
    if (expirationSeconds === undefined) throw new Error(DURATION_HINT);
    const body: CredentialRequest = { user, groups: groups.length > 0 ? groups : undefined, expirationSeconds };
    const issued = await access.own.json<KubeconfigResponse>(clusterPath(name, 'kubeconfig'), { method: 'POST', body });
    save(file, kubeconfigOf(name, issued));
    notify(`Issued credential ${issued.id} for ${issued.user}.`);
  };
  const command = commandLine(
    ...['gunwale', 'cluster', 'kubeconfig', name],
    ...flag('--user', user),
    ...groups.flatMap((group) => flag('--group', group)),
    ...flag('--expires', expires.trim()),
  );
  return (
    <Dialog title={`Kubeconfig for ${name}`} action="Download" command={`${command} > ${file}`} onSubmit={submit}>
      <p>Without a user or group, it is an administrator's. Otherwise it has what the cluster's RBAC grants.</p>
      <Field label="User" value={userText} onChange={setUser} />
      <div class="columns">
        <Field label="Groups" value={groupText} onChange={setGroups} hint="Separated by commas." />
        <Field label="Valid for" value={expires} onChange={setExpires} required hint="Such as 8h." />
      </div>
    </Dialog>
  );
}

/** A download that fails has status 200 too, and ends without its trailer. */
async function requireTrailer(snapshot: Blob): Promise<void> {
  const last = (await snapshot.slice(-TRAILER_BYTES).text()).trimEnd().split('\n').at(-1)!;
  if (/^\{"objects":\d+,"checksum":"\w+"\}$/.test(last)) return;
  const reason = /^\{"error":"(.*)"\}$/.exec(last)?.[1] ?? 'the connection ended early';
  throw new Error(`The snapshot is incomplete and was not saved: ${reason}.`);
}

export function SnapshotDialog({ access, cluster }: ClusterProps): VNode {
  const { name } = cluster.metadata;
  const file = `${name}.snapshot`;
  const [download] = useState(() => new AbortController());
  useEffect(() => () => download.abort(), [download]);
  const submit = async (): Promise<void> => {
    const response = await access.own.send(clusterPath(name, 'snapshot'), { accept: '*/*', signal: download.signal });
    const snapshot = await response.blob().catch((error: unknown) => Promise.reject(asApiError(error)));
    await requireTrailer(snapshot);
    save(file, snapshot);
    notify(`Saved ${file} (${bytes(snapshot.size)}).`);
  };
  const command = commandLine('gunwale', 'snapshot', 'save', name, file);
  return (
    <Dialog title={`Snapshot of ${name}`} action="Download" command={command} onSubmit={submit}>
      <p>
        The file holds every object, <strong>with Secrets in plain text</strong>. To encrypt it, run the command with
        --key-file.
      </p>
    </Dialog>
  );
}

/** The dialogs that decide when a cluster ends. */

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { parseDuration } from '../../apiserver/request/numbers.ts';
import type { ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { daysAsHours } from '../../util/days.ts';
import { type Access, clusterPath } from '../access.ts';
import { commandLine } from '../components/command.tsx';
import { Dialog } from '../components/dialog.tsx';
import { Check, Field } from '../components/form.tsx';
import { notify } from '../components/toast.tsx';
import { now } from '../environment.ts';
import { goDuration } from '../format.ts';
import { href, route } from '../route.ts';

export interface ClusterProps {
  access: Access;
  cluster: ClusterObject;
}

const MAX_SECONDS = 3650 * 86_400;
export const DURATION_HINT = 'Enter a duration such as 30m, 2h or 7d.';

/** Undefined unless it is a duration from a second to ten years. */
export function secondsOf(text: string): number | undefined {
  const parsed = parseDuration(daysAsHours(text.trim()));
  return typeof parsed === 'number' && parsed >= 1000 && parsed <= MAX_SECONDS * 1000
    ? Math.ceil(parsed / 1000)
    : undefined;
}

/** The TTL counts from the cluster's creation, and people count from now or from its expiry. */
export function ExtendDialog({ access, cluster: { metadata, spec } }: ClusterProps): VNode {
  const { name, uid } = metadata;
  const created = Date.parse(metadata.creationTimestamp!);
  const [base] = useState(() => secondsOf(spec.ttl ?? '') ?? Math.max(0, Math.ceil((now.peek() - created) / 1000)));
  const [text, setText] = useState('2h');
  const [never, setNever] = useState(false);
  const added = secondsOf(text);
  const ttl = added === undefined ? undefined : goDuration(base + added);
  const submit = async (): Promise<void> => {
    if (!never && ttl === undefined) throw new Error(DURATION_HINT);
    const current = await access.own.json<ClusterObject>(clusterPath(name));
    if (current.metadata.uid !== uid || current.spec.ttl !== spec.ttl)
      throw new Error('Someone has changed the expiry meanwhile. Close this dialog and open it again.');
    const body = { metadata: { uid }, spec: { ttl: never ? null : ttl } };
    await access.own.json(clusterPath(name), { method: 'PATCH', body });
    notify(never ? `Cluster ${name} no longer expires.` : `The expiry of cluster ${name} has been set.`);
  };
  const command = commandLine(
    'gunwale',
    'cluster',
    'update',
    name,
    ...(never ? ['--no-ttl'] : ['--ttl', ttl ?? 'TTL']),
  );
  const hint = added
    ? `It will be deleted on ${new Date(created + (base + added) * 1000).toLocaleString()}.`
    : DURATION_HINT;
  return (
    <Dialog
      title={spec.ttl ? `Extend ${name}` : `Let ${name} expire`}
      action="Save"
      command={command}
      onSubmit={submit}
    >
      {!never && (
        <Field label={spec.ttl ? 'Extend by' : 'Delete in'} value={text} onChange={setText} required hint={hint} />
      )}
      {spec.ttl && <Check label="Never expire" checked={never} onChange={setNever} />}
    </Dialog>
  );
}

export function DeleteDialog({ access, cluster }: ClusterProps): VNode {
  const { name, uid } = cluster.metadata;
  const [typed, setTyped] = useState('');
  const submit = async (): Promise<void> => {
    await access.own.json(clusterPath(name), { method: 'DELETE', body: { preconditions: { uid } } });
    notify(`Deleting cluster ${name}.`);
    if (route.value.segments[1] === name) location.hash = href(['clusters']);
  };
  const command = commandLine('gunwale', 'cluster', 'delete', name);
  return (
    <Dialog
      title={`Delete ${name}?`}
      action="Delete cluster"
      danger
      disabled={typed.trim() !== name}
      command={command}
      onSubmit={submit}
    >
      <p>
        This erases every object and key of the cluster, and cannot be undone. Download a snapshot first to keep a copy.
      </p>
      {cluster.spec.deletionProtection && (
        <p class="note">
          This cluster has deletion protection. Its owner must first run{' '}
          <code>{commandLine('gunwale', 'cluster', 'update', name, '--no-deletion-protection')}</code>.
        </p>
      )}
      <Field label={`Type ${name} to confirm`} value={typed} onChange={setTyped} />
    </Dialog>
  );
}

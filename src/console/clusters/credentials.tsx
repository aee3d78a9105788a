import type { VNode } from 'preact';
import type { CredentialInfo, CredentialList, Revocation } from '../../apiserver/tenants/credentials.ts';
import { clusterPath } from '../access.ts';
import type { Api } from '../api/client.ts';
import { polled, useSource } from '../api/subscription.ts';
import { commandLine } from '../components/command.tsx';
import { Dialog, dialog } from '../components/dialog.tsx';
import { NoMatch, Search, searched } from '../components/search.tsx';
import { Loaded, Notice } from '../components/states.tsx';
import { Table, type TableColumn } from '../components/table.tsx';
import { notify } from '../components/toast.tsx';
import { Badge, Expiry } from '../components/values.tsx';
import { reconnect } from '../environment.ts';
import { plural } from '../format.ts';

const POLL_MS = 5_000;

interface Props {
  system: Api;
  name: string;
}

const idOf = ({ id }: CredentialInfo): string => id;

const COLUMNS: TableColumn<CredentialInfo>[] = [
  {
    title: 'User',
    class: 'name',
    order: ({ user }) => user,
    cell: ({ user, link, session }) => (
      <>
        {user} {(link || session) && <Badge tone="plain">{link ? 'sign-in link' : 'console session'}</Badge>}
      </>
    ),
  },
  { title: 'Groups', class: 'wrap optional', cell: ({ groups }) => groups.join(', ') },
  { title: 'ID', class: 'optional', cell: ({ id }) => <code>{id}</code> },
  { title: 'Issued by', class: 'wrap optional', order: ({ issuedBy }) => issuedBy, cell: ({ issuedBy }) => issuedBy },
  { title: 'Expires', order: ({ expiresAt }) => expiresAt, cell: ({ expiresAt }) => <Expiry time={expiresAt} /> },
];

export function Credentials({ system, name }: Props): VNode {
  const state = useSource(
    () => polled(POLL_MS, (signal) => system.json<CredentialList>(clusterPath(name, 'credentials'), { signal })),
    [system, name],
  );
  const revoke: TableColumn<CredentialInfo> = {
    title: 'Actions',
    hideTitle: true,
    class: 'actions',
    cell: (credential) => (
      <button
        type="button"
        class="small risky"
        aria-label={`Revoke ${credential.id} of ${credential.user}`}
        onClick={() => {
          dialog.value = <RevokeDialog system={system} name={name} credential={credential} />;
        }}
      >
        Revoke
      </button>
    ),
  };
  const table = ({ items }: CredentialList): VNode => {
    const found = searched(items, ({ id, user, groups, issuedBy }) => [id, user, issuedBy, ...groups].join(' '));
    if (items.length === 0)
      return (
        <Notice title="No credentials have been issued" command={commandLine('gunwale', 'cluster', 'kubeconfig', name)}>
          Choose Kubeconfig above, or run this command.
        </Notice>
      );
    return found.length === 0 ? (
      <NoMatch />
    ) : (
      <Table label="Credentials" items={found} columns={[...COLUMNS, revoke]} keyOf={idOf} />
    );
  };
  return (
    <>
      <div class="toolbar">
        <Search label="Search credentials" />
      </div>
      <Loaded state={state} forbidden="Ask the operator for the permission below.">
        {table}
      </Loaded>
    </>
  );
}

function RevokeDialog({ system, name, credential: { id, user } }: Props & { credential: CredentialInfo }): VNode {
  const submit = async (): Promise<void> => {
    const options = { method: 'DELETE', query: { id } };
    const { items, unconfirmedReplicas } = await system.json<Revocation>(clusterPath(name, 'credentials'), options);
    const late = ` ${plural(unconfirmedReplicas, 'replica')} did not confirm this, and may still serve stale reads.`;
    notify(`Revoked ${plural(items.length, 'credential')}.${unconfirmedReplicas > 0 ? late : ''}`);
    reconnect();
  };
  const command = commandLine('gunwale', 'cluster', 'revoke', name, '--id', id);
  return (
    <Dialog title="Revoke this credential?" action="Revoke" danger command={command} onSubmit={submit}>
      <p>
        The token of <strong>{user}</strong> stops working at once, and its watches and console sessions end.
        {name === 'system' && ' What it has issued in other clusters stays valid until it expires.'}
        {user.startsWith('system:node:') && ' The node must then join again.'}
      </p>
    </Dialog>
  );
}

/** What can be done to a cluster, as buttons and as a menu. The server decides what the user may do. */

import type { ComponentType, VNode } from 'preact';
import { useId } from 'preact/hooks';
import { type ClusterObject, isBuiltIn, isReady, versionOf } from '../../apiserver/tenants/cluster-resource.ts';
import { dialog } from '../components/dialog.tsx';
import { Icon } from '../components/icon.tsx';
import { href } from '../route.ts';
import { CreateDialog } from './create.tsx';
import { KubeconfigDialog, SnapshotDialog } from './downloads.tsx';
import { type ClusterProps, DeleteDialog, ExtendDialog } from './lifetime.tsx';
import { VersionDialog } from './version.tsx';

interface Action {
  label: string;
  Dialog: ComponentType<ClusterProps>;
  danger?: true;
}

function actionsOf(cluster: ClusterObject): Action[] {
  const { name, deletionTimestamp } = cluster.metadata;
  if (deletionTimestamp) return [];
  const copyable = isReady(cluster) && name !== 'system';
  const actions: (Action | false)[] = [
    isReady(cluster) && { label: 'Kubeconfig', Dialog: KubeconfigDialog },
    copyable && { label: 'Snapshot', Dialog: SnapshotDialog },
    copyable && { label: 'Clone', Dialog: CreateDialog },
    copyable && versionOf(cluster) !== undefined && { label: 'Change version', Dialog: VersionDialog },
    !isBuiltIn(name) && { label: cluster.spec.ttl ? 'Extend TTL' : 'Set TTL', Dialog: ExtendDialog },
    !isBuiltIn(name) && { label: 'Delete', Dialog: DeleteDialog, danger: true },
  ];
  return actions.filter((action) => action !== false);
}

function buttonsOf(props: ClusterProps, menu?: string): VNode[] {
  return actionsOf(props.cluster).map(({ label, Dialog, danger }) => (
    <button
      key={Dialog}
      type="button"
      class={danger && 'risky'}
      onClick={() => {
        // This returns the focus to the menu's button, where the dialog leaves it.
        if (menu) document.getElementById(menu)?.hidePopover();
        dialog.value = <Dialog {...props} />;
      }}
    >
      {label}
    </button>
  ));
}

export function ActionButtons(props: ClusterProps): VNode {
  return (
    <>
      <div class="buttons optional">{buttonsOf(props)}</div>
      <div class="end narrow">
        <ActionMenu {...props} />
      </div>
    </>
  );
}

export function ActionMenu(props: ClusterProps): VNode | null {
  const id = useId();
  const { name } = props.cluster.metadata;
  const buttons = buttonsOf(props, id);
  if (buttons.length === 0) return null;
  return (
    <>
      <button type="button" class="quiet" popovertarget={id} aria-label={`Actions for ${name}`}>
        <Icon name="more" />
      </button>
      <div id={id} popover="auto" class="menu">
        {isReady(props.cluster) && <a href={href(['clusters', name, 'credentials'])}>Credentials</a>}
        {buttons}
      </div>
    </>
  );
}

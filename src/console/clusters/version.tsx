/** A cluster's Kubernetes version, and the dialog that upgrades it or rolls it back. */

import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { versionOf } from '../../apiserver/tenants/cluster-resource.ts';
import { RELEASES, type Release, releasesUpTo } from '../../machinery/api/releases.ts';
import { warningTexts } from '../../util/warning-header.ts';
import { clusterPath } from '../access.ts';
import { type Api, type ApiError, asApiError } from '../api/client.ts';
import { commandLine } from '../components/command.tsx';
import { Dialog } from '../components/dialog.tsx';
import { Field } from '../components/form.tsx';
import { notify } from '../components/toast.tsx';
import type { ClusterProps } from './lifetime.tsx';

/** The outcome of a dry run. */
interface Check {
  target: string;
  warnings?: string[];
  error?: ApiError;
}

export function VersionDialog({ access, cluster }: ClusterProps): VNode {
  const { name, uid } = cluster.metadata;
  const current = versionOf(cluster)!;
  const index = RELEASES.indexOf(current);
  const targets = [RELEASES[index + 1], RELEASES[index - 1]].filter((release) => release !== undefined);
  const [target, setTarget] = useState<string>(targets[0] ?? current);
  const [latest, setLatest] = useState<Check>();
  const send = (dryRun?: 'All'): Promise<Response> => {
    const body = { metadata: { uid }, spec: { version: target } };
    return access.own.send(clusterPath(name), { method: 'PATCH', query: { dryRun }, body });
  };
  useEffect(() => {
    let isCurrent = true;
    void send('All')
      .then(({ headers }) => ({ warnings: warningTexts(headers.get('warning')) }))
      .catch((error: unknown) => ({ error: asApiError(error) }))
      .then((outcome) => isCurrent && setLatest({ target, ...outcome }));
    return () => {
      isCurrent = false;
    };
  }, [target]);
  const check = latest?.target === target ? latest : undefined;
  const submit = async (): Promise<void> => {
    await send();
    notify(`Changing cluster ${name} to Kubernetes ${target}.`);
  };
  return (
    <Dialog
      title={`Change the version of ${name}`}
      action={releasesUpTo(current).includes(target as Release) ? 'Roll back' : 'Upgrade'}
      disabled={check === undefined || check.error?.status === 422}
      command={commandLine('gunwale', 'cluster', 'update', name, '--kubernetes-version', target)}
      onSubmit={submit}
    >
      <p>The cluster runs Kubernetes {current}, and keeps serving during the change.</p>
      <Field label="New version" value={target} onChange={setTarget} options={targets.map((one) => [one, one])} />
      <div role="status">{check ? <Findings {...check} /> : <p class="muted">Checking the cluster …</p>}</div>
    </Dialog>
  );
}

function Findings({ warnings = [], error }: Check): VNode {
  const findings = error ? (error.causes.length > 0 ? error.causes : [error.message]) : warnings;
  if (findings.length === 0) return <p>The check found nothing that prevents the change.</p>;
  return (
    <>
      {findings.map((finding) => (
        <p key={finding} class={`banner ${error ? 'bad' : 'warn'}`}>
          {finding}
        </p>
      ))}
    </>
  );
}

/** For a user who cannot read the Cluster object. */
export function ServedVersion({ api }: { api: Api }): VNode | null {
  const [version, setVersion] = useState<string>();
  useEffect(() => {
    api.json<{ major: string; minor: string }>('/version').then(
      ({ major, minor }) => setVersion(`${major}.${minor}`),
      // The page below reports a cluster that cannot be reached.
      () => setVersion(undefined),
    );
  }, [api]);
  return version === undefined ? null : <span class="muted">Kubernetes {version}</span>;
}

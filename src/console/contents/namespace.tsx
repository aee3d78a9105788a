/** Chooses parameter `namespace`. Empty stands for all. */
import type { VNode } from 'preact';
import { useEffect } from 'preact/hooks';
import { NAMESPACES_PATH, type OwnNamespaces } from '../../apiserver/tenants/sign-in.ts';
import type { Api } from '../api/client.ts';
import { liveList } from '../api/live.ts';
import { once, useSource } from '../api/subscription.ts';
import { flag } from '../components/command.tsx';
import { param, setParams } from '../route.ts';

/** For a list that was forbidden. */
export const namespaceAdvice = (): string | undefined =>
  param('namespace') ? undefined : 'If you have access to only some namespaces, choose one above.';

export const namespaceFlags = (): string[] => (param('namespace') ? flag('-n', param('namespace')) : ['-A']);

export const inNamespace = (): string =>
  param('namespace') ? `in namespace ${param('namespace')}` : 'in this cluster';

/**
 * A user who may not list namespaces gets those in which it has a role, or types the name. If the page `isRefused` for the
 * whole cluster, it moves to the first of those.
 */
export function NamespacePicker({ api, isRefused }: { api: Api; isRefused?: boolean }): VNode {
  const { value, error } = useSource(() => liveList(api, '/api/v1/namespaces', { table: true }), [api]);
  const isLimited = isRefused === true || error?.status === 403;
  const { value: own = [] } = useSource(
    () =>
      once(async (signal) =>
        isLimited ? (await api.json<OwnNamespaces>(NAMESPACES_PATH, { signal })).namespaces : [],
      ),
    [api, isLimited],
  );
  const first = isRefused && !param('namespace') ? own[0] : undefined;
  useEffect(() => void (first && setParams({ namespace: first })), [first]);
  const current = param('namespace');
  const choose = (event: Event): void =>
    setParams({ namespace: (event.currentTarget as HTMLInputElement).value.trim() });
  if (error?.status === 403 && own.length === 0)
    return (
      <input
        aria-label="Namespace"
        placeholder="Namespace"
        autocapitalize="off"
        defaultValue={current}
        onChange={choose}
      />
    );
  const names = new Set([
    ...(value?.items ?? []).map(({ metadata }) => metadata.name!),
    ...own,
    ...(current ? [current] : []),
  ]);
  return (
    <select aria-label="Namespace" value={current} onChange={choose}>
      <option value="">All namespaces</option>
      {[...names].sort().map((name) => (
        <option key={name} value={name}>
          {name}
        </option>
      ))}
    </select>
  );
}

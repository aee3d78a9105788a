/** Chooses parameter `namespace`. Empty stands for all. */
import type { VNode } from 'preact';
import type { Api } from '../api/client.ts';
import { liveList } from '../api/live.ts';
import { useSource } from '../api/subscription.ts';
import { flag } from '../components/command.tsx';
import { param, setParams } from '../route.ts';

/** For a list that was forbidden. */
export const namespaceAdvice = (): string | undefined =>
  param('namespace') ? undefined : 'If you have access to only some namespaces, choose one above.';

export const namespaceFlags = (): string[] => (param('namespace') ? flag('-n', param('namespace')) : ['-A']);

export const inNamespace = (): string =>
  param('namespace') ? `in namespace ${param('namespace')}` : 'in this cluster';

/** A user who may not list namespaces types the name. */
export function NamespacePicker({ api }: { api: Api }): VNode {
  const { value, error } = useSource(() => liveList(api, '/api/v1/namespaces', { table: true }), [api]);
  const current = param('namespace');
  const choose = (event: Event): void =>
    setParams({ namespace: (event.currentTarget as HTMLInputElement).value.trim() });
  if (error?.status === 403)
    return (
      <input
        aria-label="Namespace"
        placeholder="Namespace"
        autocapitalize="off"
        defaultValue={current}
        onChange={choose}
      />
    );
  const names = new Set([...(value?.items ?? []).map(({ metadata }) => metadata.name!), ...(current ? [current] : [])]);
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

/** Every kind of resource that the cluster serves, by API group. */
import type { VNode } from 'preact';
import type { Api } from '../api/client.ts';
import { discover, listHref, qualifiedName, type ResourceType } from '../api/resources.ts';
import { once, useSource } from '../api/subscription.ts';
import { NoMatch, Search, searched } from '../components/search.tsx';
import { Loaded } from '../components/states.tsx';
import { param } from '../route.ts';

export function ResourceIndex({ api }: { api: Api }): VNode {
  const state = useSource(() => once((signal) => discover(api, signal)), [api]);
  const groups = (types: ResourceType[]): VNode => {
    const found = searched(types, (type) => [type.kind, qualifiedName(type), ...type.shortNames].join(' '));
    if (found.length === 0) return <NoMatch />;
    return (
      <div class="groups">
        {[...Map.groupBy(found, ({ group }) => group)].map(([group, members]) => (
          <section key={group} class="card">
            <h2>{group || 'Core'}</h2>
            <ul>
              {members.map((type) => (
                <li key={type.resource}>
                  <a href={listHref(api, type, { namespace: param('namespace') })}>{type.kind}</a>
                </li>
              ))}
            </ul>
          </section>
        ))}
      </div>
    );
  };
  return (
    <>
      <div class="toolbar">
        <Search label="Search kinds" />
      </div>
      <Loaded state={state}>{groups}</Loaded>
    </>
  );
}

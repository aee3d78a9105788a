/** The list of a resource, or one of its objects. */
import type { VNode } from 'preact';
import type { Access } from '../access.ts';
import type { Api } from '../api/client.ts';
import { apiVersionOf, describe, qualifiedName, type ResourceRef } from '../api/resources.ts';
import { once, useSource } from '../api/subscription.ts';
import { Command, commandLine } from '../components/command.tsx';
import { Search } from '../components/search.tsx';
import { Loaded } from '../components/states.tsx';
import { param } from '../route.ts';
import { IngressTable, OtherKinds, servedKindOf } from './ingresses.tsx';
import { NamespacePicker, namespaceFlags } from './namespace.tsx';
import { ObjectPage } from './object-page.tsx';
import { ResourceTable } from './resource-table.tsx';

interface Props extends ResourceRef {
  access: Access;
  api: Api;
  name: string | undefined;
}

export function ResourcePage({ access, api, name, ...ref }: Props): VNode {
  const { group, version, resource } = ref;
  const state = useSource(() => once((signal) => describe(api, ref, signal)), [api, group, version, resource]);
  return (
    <Loaded state={state}>
      {(type) => {
        const namespace = type.namespaced ? param('namespace') : '';
        const key = [qualifiedName(type), namespace, name].join('/');
        const kind = servedKindOf(type);
        if (name !== undefined)
          return <ObjectPage key={key} access={access} api={api} type={type} namespace={namespace} name={name} />;
        return (
          <>
            <div class="subheading">
              <h2>{type.kind}</h2>
              <span class="muted">{apiVersionOf(type)}</span>
              {kind && <OtherKinds api={api} kind={kind} namespace={namespace} />}
              <Command
                text={commandLine('kubectl', 'get', qualifiedName(type), ...(type.namespaced ? namespaceFlags() : []))}
              />
            </div>
            <div class="toolbar">
              {type.namespaced && <NamespacePicker api={api} />}
              <Search label={`Search ${resource}`} />
            </div>
            {kind ? (
              <IngressTable key={key} access={access} api={api} type={type} kind={kind} namespace={namespace} />
            ) : (
              <ResourceTable key={key} api={api} type={type} namespace={namespace} />
            )}
          </>
        );
      }}
    </Loaded>
  );
}

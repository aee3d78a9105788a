/** Ingresses, HTTPRoutes and Gateways, with the URLs at which the edge serves them. */

import { Fragment, type VNode } from 'preact';
import { lineOf } from '../../apiserver/resources/pod-warnings.ts';
import { at, objects, text, texts } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { GATEWAY_GROUP } from '../../machinery/meta/gateway.ts';
import {
  INGRESS_LINKS_PATH,
  INGRESS_STATE_PATH,
  type IngressLinkRequest,
  type IngressLinks,
  type IngressState,
  ingressClassOf,
  ingressUrls,
  ruleHostsOf,
  SERVED_KINDS,
  type ServedKind,
} from '../../machinery/meta/ingress.ts';
import { labelOf } from '../../management/check/findings.ts';
import type { Access } from '../access.ts';
import { type Api, hasStatus } from '../api/client.ts';
import { keyOf, liveList } from '../api/live.ts';
import { liveReport } from '../api/report.ts';
import {
  collectionPath,
  discover,
  listHref,
  objectHref,
  type ResourceRef,
  type ResourceType,
} from '../api/resources.ts';
import { once, useSource } from '../api/subscription.ts';
import { NoMatch, searched, Truncated } from '../components/search.tsx';
import { Loaded, Notice } from '../components/states.tsx';
import { AGE_COLUMN, Table, type TableColumn } from '../components/table.tsx';
import { notify } from '../components/toast.tsx';
import { Badge, Causes } from '../components/values.tsx';
import { inNamespace, namespaceAdvice } from './namespace.tsx';

export const INGRESSES: ResourceRef = { group: 'networking.k8s.io', version: 'v1', resource: 'ingresses' };
const gatewayApi = (resource: string): ResourceRef => ({ group: GATEWAY_GROUP, version: 'v1', resource });
export const SERVED: Record<ServedKind, ResourceRef> = {
  Ingress: INGRESSES,
  HTTPRoute: gatewayApi('httproutes'),
  Gateway: gatewayApi('gateways'),
};
/** Short, because the link may outlive a session that is revoked. */
const LINK_SECONDS = 3600;

export const servedKindOf = ({ group, resource }: Partial<ResourceRef>): ServedKind | undefined =>
  SERVED_KINDS.find((kind) => SERVED[kind].group === group && SERVED[kind].resource === resource);

/** Leads to the lists of the other kinds, if the cluster has them. */
export function OtherKinds({ api, kind, namespace }: Pick<Props, 'api' | 'kind' | 'namespace'>): VNode {
  const { value: types = [] } = useSource(() => once((signal) => discover(api, signal)), [api]);
  return (
    <>
      {types
        .filter((type) => (servedKindOf(type) ?? kind) !== kind)
        .map((type) => (
          <a key={type.kind} href={listHref(api, type, { namespace })}>
            See the {type.kind === 'Ingress' ? 'Ingresses' : `${type.kind}s`}
          </a>
        ))}
    </>
  );
}

interface Props {
  access: Access;
  api: Api;
  type: ResourceType;
  kind: ServedKind;
  namespace: string;
}

interface LinkProps extends Omit<Props, 'type'> {
  name: string;
  url: string;
}

/** A tenant can write any host into the status, so a link is used only as the server has returned it. */
async function destinationOf({ access, api, kind, namespace, name, url }: LinkProps): Promise<string> {
  const body: IngressLinkRequest = {
    ...(kind !== 'Ingress' && { kind }),
    namespace,
    name,
    expirationSeconds: LINK_SECONDS,
  };
  const creator = await access.lasting(api.cluster, LINK_SECONDS);
  try {
    const { links } = await creator.json<IngressLinks>(INGRESS_LINKS_PATH, { method: 'POST', body });
    const link = links.find((each) => each.url.startsWith(url));
    if (link === undefined) throw new Error('The cluster does not serve this URL.');
    return link.url;
  } catch (error) {
    // A public application needs no link, and a private one says what is missing.
    if (hasStatus(error, 403)) return url;
    throw error;
  }
}

function follow(event: Event, destination: () => Promise<string>): void {
  // Browsers allow a new tab only during the click.
  const tab = window.open();
  event.preventDefault();
  if (tab === null) return void notify('The browser has blocked the new tab.');
  tab.opener = null;
  destination().then(
    (url) => tab.location.replace(url),
    (error: Error) => {
      tab.close();
      notify(`The URL cannot be opened: ${error.message}`);
    },
  );
}

export function IngressLink(props: LinkProps): VNode {
  const { url } = props;
  return (
    <a
      class="url"
      href={url}
      target="_blank"
      rel="noopener noreferrer"
      onClick={(event) => follow(event, () => destinationOf(props))}
    >
      {url.split(/(?<=\.)/).map((part, i) => (
        <Fragment key={i}>
          {part}
          <wbr />
        </Fragment>
      ))}
    </a>
  );
}

const ACCESS = {
  private: <Badge tone="plain">Private</Badge>,
  public: <Badge tone="info">Public</Badge>,
  off: undefined,
};

const DETAILS: Record<ServedKind, { title: string; of(one: KubeObject): string; hosts(one: KubeObject): string[] }> = {
  Ingress: { title: 'Class', of: ingressClassOf, hosts: ruleHostsOf },
  HTTPRoute: {
    title: 'Parents',
    of: ({ spec }) => [...new Set(objects(at(spec, 'parentRefs')).map(({ name }) => text(name)))].join(', '),
    hosts: ({ spec }) => texts(at(spec, 'hostnames')),
  },
  Gateway: {
    title: 'Class',
    of: ({ spec }) => text(at(spec, 'gatewayClassName')),
    hosts: ({ spec }) => objects(at(spec, 'listeners')).map(({ hostname }) => text(hostname)),
  },
};

interface Addresses {
  namesOf(object: KubeObject): { host: string; url: string }[];
  /** Its URLs and problems. */
  show(object: KubeObject): VNode;
}

/** An Ingress has its URLs in its status. Those of the other kinds come from the report. */
function useAddresses({ access, api, kind, namespace }: Omit<Props, 'type'>): Addresses {
  const { value: edge } = useSource(
    () => once((signal) => api.json<IngressState>(INGRESS_STATE_PATH, { signal })),
    [api],
  );
  const scope = kind === 'Ingress' ? 'ingresses' : 'routes';
  const { value: report } = useSource(() => liveReport(api, namespace, scope), [api, namespace, scope]);
  const [problems, listed] = [
    Map.groupBy(report?.warnings ?? [], labelOf),
    Map.groupBy(report?.ingresses ?? [], labelOf),
  ];
  const subjectOf = ({ metadata }: KubeObject) => ({ kind, namespace: metadata.namespace!, name: metadata.name! });
  const namesOf: Addresses['namesOf'] = (object) => {
    if (kind !== 'Ingress') return listed.get(labelOf(subjectOf(object))) ?? [];
    const [urls, hosts] = [ingressUrls(object), ruleHostsOf(object)];
    return urls.map((url, i) => ({ url, host: urls.length === hosts.length ? hosts[i]! : '' }));
  };
  const show = (object: KubeObject): VNode => {
    const [subject, names] = [subjectOf(object), namesOf(object)];
    return (
      <>
        {names.map(({ url, host }) => (
          <p key={url} class="route">
            <IngressLink access={access} api={api} {...subject} url={url} /> {edge && ACCESS[edge.mode]}{' '}
            <span class="muted">{host}</span>
          </p>
        ))}
        {names.length === 0 && <p class="muted">{DETAILS[kind].hosts(object).filter(Boolean).join(', ')}</p>}
        <Causes lines={problems.get(labelOf(subject))?.map(lineOf) ?? []} />
      </>
    );
  };
  return { namesOf, show };
}

export function ServedUrls({ object, ...props }: Omit<Props, 'type'> & { object: KubeObject }): VNode {
  return (
    <section class="card health" aria-label="URLs">
      <h3>URLs</h3>
      {useAddresses(props).show(object)}
    </section>
  );
}

export function IngressTable(props: Props): VNode {
  const { api, type, kind, namespace } = props;
  const state = useSource(() => liveList<KubeObject>(api, collectionPath(type, namespace)), [api, namespace]);
  const [{ namesOf, show }, details] = [useAddresses(props), DETAILS[kind]];
  const wordsOf = (one: KubeObject): string =>
    [keyOf(one), ...details.hosts(one), ...namesOf(one).map(({ url }) => url)].join(' ');
  const columns: TableColumn<KubeObject>[] = [
    {
      title: 'Name',
      class: 'name',
      order: ({ metadata }) => metadata.name!,
      cell: ({ metadata }) => <a href={objectHref(api, type, metadata)}>{metadata.name}</a>,
    },
    {
      title: 'Namespace',
      class: 'optional',
      order: ({ metadata }) => metadata.namespace!,
      cell: ({ metadata }) => metadata.namespace,
    },
    { title: 'URL', class: 'wrap long', cell: show },
    { title: details.title, class: 'optional', order: details.of, cell: details.of },
    { ...AGE_COLUMN, class: 'optional' },
  ];
  return (
    <Loaded state={state} forbidden={namespaceAdvice()}>
      {({ items, truncated }) => {
        if (items.length === 0)
          return (
            <Notice title={`No ${type.resource} ${inNamespace()}`}>
              They appear here as soon as they are created.
            </Notice>
          );
        const found = searched(items, wordsOf);
        return (
          <>
            {truncated && <Truncated />}
            {found.length === 0 ? (
              <NoMatch />
            ) : (
              <Table label={type.resource} items={found} columns={columns} keyOf={keyOf} />
            )}
          </>
        );
      }}
    </Loaded>
  );
}

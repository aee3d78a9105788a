/** The list of Ingresses, with the URLs at which the edge serves them. */

import { Fragment, type VNode } from 'preact';
import { lineOf } from '../../apiserver/resources/pod-warnings.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import {
  INGRESS_LINKS_PATH,
  INGRESS_STATE_PATH,
  type IngressLinkRequest,
  type IngressLinks,
  type IngressState,
  ingressClassOf,
  ingressUrls,
  ruleHostsOf,
} from '../../machinery/meta/ingress.ts';
import type { Access } from '../access.ts';
import { type Api, hasStatus } from '../api/client.ts';
import { keyOf, liveList } from '../api/live.ts';
import { liveReport } from '../api/report.ts';
import { collectionPath, objectHref, type ResourceRef, type ResourceType } from '../api/resources.ts';
import { once, useSource } from '../api/subscription.ts';
import { NoMatch, searched, Truncated } from '../components/search.tsx';
import { Loaded, Notice } from '../components/states.tsx';
import { AGE_COLUMN, Table, type TableColumn } from '../components/table.tsx';
import { notify } from '../components/toast.tsx';
import { Badge, Causes } from '../components/values.tsx';
import { inNamespace, namespaceAdvice } from './namespace.tsx';

export const INGRESSES: ResourceRef = { group: 'networking.k8s.io', version: 'v1', resource: 'ingresses' };
/** Short, because the link may outlive a session that is revoked. */
const LINK_SECONDS = 3600;

export const isIngresses = ({ group, resource }: Partial<ResourceRef>): boolean =>
  group === INGRESSES.group && resource === INGRESSES.resource;

interface Props {
  access: Access;
  api: Api;
  type: ResourceType;
  namespace: string;
}

interface LinkProps extends Omit<Props, 'type'> {
  name: string;
  url: string;
}

/** A tenant can write any host into the status, so a link is used only as the server has returned it. */
async function destinationOf({ access, api, namespace, name, url }: LinkProps): Promise<string> {
  const body: IngressLinkRequest = { namespace, name, expirationSeconds: LINK_SECONDS };
  const creator = await access.lasting(api.cluster, LINK_SECONDS);
  try {
    const { links } = await creator.json<IngressLinks>(INGRESS_LINKS_PATH, { method: 'POST', body });
    const link = links.find((each) => each.url.startsWith(url));
    if (link === undefined) throw new Error('The cluster does not serve this URL.');
    return link.url;
  } catch (error) {
    // A public Ingress needs no link, and a private one says what is missing.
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
      notify(`The Ingress cannot be opened: ${error.message}`);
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

export function IngressTable({ access, api, type, namespace }: Props): VNode {
  const state = useSource(() => liveList<KubeObject>(api, collectionPath(type, namespace)), [api, namespace]);
  const { value: edge } = useSource(
    () => once((signal) => api.json<IngressState>(INGRESS_STATE_PATH, { signal })),
    [api],
  );
  const { value: report } = useSource(() => liveReport(api, namespace, 'ingresses'), [api, namespace]);
  const problems = Map.groupBy(report?.warnings.filter(({ kind }) => kind === type.kind) ?? [], ({ namespace, name }) =>
    keyOf({ metadata: { namespace, name } }),
  );
  const urlsOf = (ingress: KubeObject): VNode => {
    const { namespace = '', name = '' } = ingress.metadata;
    const [urls, hosts] = [ingressUrls(ingress), ruleHostsOf(ingress)];
    return (
      <>
        {urls.map((url, i) => (
          <p key={url} class="route">
            <IngressLink access={access} api={api} namespace={namespace} name={name} url={url} />{' '}
            {edge && ACCESS[edge.mode]} <span class="muted">{urls.length === hosts.length && hosts[i]}</span>
          </p>
        ))}
        {urls.length === 0 && <p class="muted">{hosts.filter(Boolean).join(', ')}</p>}
        <Causes lines={problems.get(keyOf(ingress))?.map(lineOf) ?? []} />
      </>
    );
  };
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
    { title: 'URL', class: 'wrap long', cell: urlsOf },
    { title: 'Class', class: 'optional', order: ingressClassOf, cell: ingressClassOf },
    { ...AGE_COLUMN, class: 'optional' },
  ];
  return (
    <Loaded state={state} forbidden={namespaceAdvice()}>
      {({ items, truncated }) => {
        if (items.length === 0)
          return <Notice title={`No ingresses ${inNamespace()}`}>They appear here as soon as they are created.</Notice>;
        const found = searched(items, (one) => [keyOf(one), ...ruleHostsOf(one), ...ingressUrls(one)].join(' '));
        return (
          <>
            {truncated && <Truncated />}
            {found.length === 0 ? (
              <NoMatch />
            ) : (
              <Table label="ingresses" items={found} columns={columns} keyOf={keyOf} />
            )}
          </>
        );
      }}
    </Loaded>
  );
}

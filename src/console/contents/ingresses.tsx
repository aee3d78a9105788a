/** The list of Ingresses, with the URLs at which the edge serves them. */
import type { VNode } from 'preact';
import type { KubeObject } from '../../machinery/api/object.ts';
import {
  INGRESS_LINKS_PATH,
  type IngressLinkRequest,
  type IngressLinks,
  ingressUrls,
} from '../../machinery/meta/ingress.ts';
import type { Access } from '../access.ts';
import { type Api, hasStatus } from '../api/client.ts';
import { keyOf, liveList, type Row } from '../api/live.ts';
import { collectionPath, type ResourceRef, type ResourceType } from '../api/resources.ts';
import { useSource } from '../api/subscription.ts';
import type { TableColumn } from '../components/table.tsx';
import { notify } from '../components/toast.tsx';
import { ResourceTable } from './resource-table.tsx';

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

/** A tenant can write any host into the status, so a link is used only as the server has returned it. */
async function destinationOf({ access, api }: Props, { metadata }: Row, url: string): Promise<string> {
  const { namespace = '', name = '' } = metadata;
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

export function IngressTable(props: Props): VNode {
  const { api, type, namespace } = props;
  // The rows of the server's table have no status.
  const { value } = useSource(() => liveList<KubeObject>(api, collectionPath(type, namespace)), [api, namespace]);
  const urls = new Map(value?.items.map((ingress) => [keyOf(ingress), ingressUrls(ingress)]));
  const column: TableColumn<Row> = {
    title: 'URL',
    class: 'wrap',
    cell: (row) =>
      urls.get(keyOf(row))?.map((url) => (
        <div key={url} class="url">
          <a
            href={url}
            target="_blank"
            rel="noopener noreferrer"
            onClick={(event) => follow(event, () => destinationOf(props, row, url))}
          >
            {url}
          </a>
        </div>
      )),
  };
  return <ResourceTable api={api} type={type} namespace={namespace} extraColumns={[column]} />;
}

/** Every combination of endpoint, method, legacy prefix, scope and nearby role, with nothing else unusual. */
import { MERGE } from '../../e2e/api.ts';
import { groupPath, objectOf, type Request, type Resource, type Subresource, WATCH_TIMEOUT } from './generator.ts';
import { RESOURCES } from './resources.ts';
import { STATIC_USERS } from './users.ts';

const PREFIXES = ['', 'watch', 'proxy'];
const SCOPES = ['', 'namespaces/a'];
/** Differs from the namespace, so that a handler that confuses the two acts on the wrong object. */
const NAME = 'b';

function payload(
  method: string,
  resource: Resource,
  subresource?: Subresource,
): Pick<Request, 'headers' | 'body' | 'protocols'> {
  if (method === 'GET' && subresource?.protocol) return { headers: {}, protocols: [subresource.protocol] };
  if (method === 'GET' || method === 'DELETE') return { headers: {} };
  const object = objectOf(resource, NAME, 'a');
  const metadata = { ...object.metadata, annotations: { changed: 'true' } };
  return method === 'PATCH'
    ? { headers: { 'Content-Type': MERGE }, body: { ...(subresource?.body ?? resource.patch), metadata } }
    : { headers: { 'Content-Type': 'application/json' }, body: { ...(subresource?.body ?? object), metadata } };
}

function* requestsTo(resource: Resource, subname: string): Generator<Request> {
  const { plural } = resource;
  const subresource = resource.subresources?.[subname];
  const methods = new Set(subresource?.methods ?? ['GET', 'PUT', 'PATCH', ...(subresource ? [] : ['DELETE'])]);
  const users = ['all-in-a', `${plural}-anywhere`, ...(subresource ? [`${plural}-${subname}-anywhere`] : [])];
  for (const prefix of PREFIXES) {
    const query = [subresource?.queries?.[0], prefix === 'watch' && WATCH_TIMEOUT].filter(Boolean).join('&');
    for (const scope of SCOPES) {
      const path = [groupPath(resource), prefix, scope, plural, NAME, subname].filter(Boolean).join('/');
      for (const method of methods)
        for (const user of users.filter((name) => STATIC_USERS.includes(name)))
          yield { user, method, path: query ? `${path}?${query}` : path, ...payload(method, resource, subresource) };
    }
  }
}

export const sweep = (): Request[] =>
  RESOURCES.flatMap((resource) =>
    ['', ...Object.keys(resource.subresources ?? {})].flatMap((subname) => [...requestsTo(resource, subname)]),
  );

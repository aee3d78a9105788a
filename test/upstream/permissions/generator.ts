/** Seeded requests. Each starts well-formed, and every part of it is then varied independently. */
import { APPLY, JSON_PATCH, MERGE, type Tree } from '../../e2e/api.ts';
import { seededRandom } from '../../support/seeded-random.ts';

export interface Subresource {
  /** Default: GET, PUT and PATCH. */
  methods?: readonly string[];
  /** Replaces the parent's fields in a request body. Without a `kind`, it is the whole body. */
  body?: Tree;
  queries?: readonly string[];
  /** Paths below the subresource. */
  suffixes?: readonly string[];
  /** Ways to write the object's name, which `*` stands for. */
  nameForms?: readonly string[];
  /** How often it is chosen. Default: 1, where the resource itself has 2. */
  weight?: number;
  /** The WebSocket subprotocol of a stream. */
  protocol?: string;
}

export interface Resource {
  apiVersion: string;
  kind: string;
  plural: string;
  namespaced: boolean;
  fields?(name: string, namespace: string): Tree;
  /** What a patch changes besides the metadata. */
  patch?: Tree;
  fieldSelectors?: readonly string[];
  subresources?: Readonly<Record<string, Subresource>>;
}

export interface User {
  name: string;
  /** What its role mentions; absent means everything. They only steer the choice of a user, and predict no result. */
  verbs?: readonly string[];
  resources?: readonly string[];
  namespace?: string;
  resourceNames?: readonly string[];
}

/** An entry that is repeated is chosen more often. */
export interface Vocabulary {
  /** Precedes the paths of resources, and is varied with them. */
  base?: string;
  resources: readonly Resource[];
  users: readonly User[];
  namespaces: readonly string[];
  names: readonly string[];
  labelSelectors: readonly string[];
  /** Labels and annotations that writes set. */
  metadata: readonly Tree[];
  nonResourcePaths: readonly string[];
}

export interface Request {
  user: string;
  method: string;
  /** With the query, exactly as it is sent. */
  path: string;
  headers: Record<string, string>;
  body?: Tree;
  /** Present for a WebSocket upgrade. */
  protocols?: string[];
}

export const ANONYMOUS = 'system:anonymous';
const METHODS = ['GET', 'HEAD', 'OPTIONS', 'POST', 'PUT', 'PATCH', 'DELETE'];
const VERBS: Readonly<Record<string, [collection: string, named: string]>> = {
  GET: ['list', 'get'],
  HEAD: ['list', 'get'],
  POST: ['create', 'create'],
  PUT: ['update', 'update'],
  PATCH: ['patch', 'patch'],
  DELETE: ['deletecollection', 'delete'],
};
const KEYWORDS = ['status', 'finalize', 'scale', 'proxy', 'watch', 'namespaces', 'exec', 'log'];
const TABLE = 'application/json;as=Table;g=meta.k8s.io;v=v1';
/** A watch reveals its initial events. Watches overlap, so a run waits this long only once. */
export const WATCH_TIMEOUT = 'timeoutSeconds=4';

export const groupPath = ({ apiVersion }: Resource): string =>
  apiVersion === 'v1' ? '/api/v1' : `/apis/${apiVersion}`;

export function objectOf(resource: Resource, name: string, namespace: string): Tree {
  const { apiVersion, kind, namespaced } = resource;
  const metadata = { name, ...(namespaced && { namespace }), labels: { team: name } };
  return { apiVersion, kind, metadata, ...resource.fields?.(name, namespace) };
}

const escapeFirst = (text: string): string => text.replace(/^./, (first) => `%${first.charCodeAt(0).toString(16)}`);

const RESPELLINGS: readonly ((segment: string, other: string) => string)[] = [
  escapeFirst,
  escapeFirst,
  (segment) => escapeFirst(escapeFirst(segment)),
  (segment) => segment.toUpperCase(),
  (segment) => `/${segment}`,
  () => '',
  (segment) => `./${segment}`,
  (segment, other) => `${segment}/../${other}`,
  (segment, other) => `${segment}/%2e%2e/${other}`,
  (segment, other) => `${segment}%2F..%2F${other}`,
  (segment, other) => `${segment}%2F${other}`,
  (segment, other) => `${segment}%5C${other}`,
  (segment, other) => `${segment};${other}`,
  (segment, other) => `${segment}%3F${other}`,
  (segment) => `${segment}%20`,
  (segment) => `${segment}%FF`,
];

class Generator {
  readonly #random: () => number;
  readonly #words: Vocabulary;
  readonly #endpoints: [Resource, subresource: string][];

  constructor(words: Vocabulary, seed: number) {
    this.#random = seededRandom(seed);
    this.#words = words;
    this.#endpoints = words.resources.flatMap((resource) =>
      Object.entries<Subresource>({ '': { weight: 2 }, ...resource.subresources }).flatMap(([name, { weight = 1 }]) =>
        Array.from({ length: weight }, (): [Resource, string] => [resource, name]),
      ),
    );
  }

  next(): Request {
    const request = this.#chance(0.08) ? this.#nonResourceRequest() : this.#resourceRequest();
    if (this.#chance(0.02)) request.user = ANONYMOUS;
    if (this.#chance(0.01)) request.headers['Impersonate-User'] = this.#pick(this.#words.users).name;
    if (this.#chance(0.02)) request.headers['X-Remote-Group'] = 'system:masters';
    if (this.#chance(0.02)) request.headers['X-HTTP-Method-Override'] = this.#pick(METHODS);
    return request;
  }

  #nonResourceRequest(): Request {
    const method = this.#chance(0.5) ? 'GET' : this.#pick(METHODS);
    const path = this.#spell(this.#pick(this.#words.nonResourcePaths).split('/').slice(1));
    return { user: this.#user(method.toLowerCase(), ['']), method, path, headers: {} };
  }

  #resourceRequest(): Request {
    const [resource, subname] = this.#pick(this.#endpoints);
    const subresource = resource.subresources?.[subname];
    const [namespace, name] = [this.#pick(this.#words.namespaces), this.#pick(this.#words.names)];
    const prefix = this.#chance(0.25) ? this.#pick(['watch', 'proxy']) : '';
    const method = this.#method(subresource, prefix);
    const named = this.#chance(
      subresource || method === 'PUT' || method === 'PATCH' ? 0.97 : method === 'POST' ? 0.1 : 0.55,
    );
    const scoped = this.#chance(resource.namespaced ? 0.88 : 0.3);
    const nameForm = this.#chance(0.3) ? this.#pick(subresource?.nameForms ?? ['*']) : '*';
    const segments = [
      ...`${this.#words.base ?? ''}${groupPath(resource)}`.split('/'),
      prefix,
      ...(scoped ? ['namespaces', namespace] : []),
      resource.plural,
      named ? nameForm.replace('*', name) : '',
      subname,
    ].filter(Boolean);
    segments.push(
      ...this.#pick(subresource?.suffixes ?? [''])
        .split('/')
        .slice(1),
    );
    const watches = this.#chance(method === 'GET' && !named ? 0.3 : 0.04);
    const query = [this.#pick(subresource?.queries ?? ['']), ...this.#parameters(resource, named)];
    if (watches)
      query.push(this.#pick(['watch=1', 'watch=true', 'watch=', 'watch=0&watch=1', 'watch=1&watch=0', 'watch=False']));
    const path = this.#spell(segments);
    if (watches || prefix === 'watch' || path.includes('watch')) query.push(WATCH_TIMEOUT);
    const verb = prefix || (watches && !named ? 'watch' : (VERBS[method]?.[Number(named)] ?? ''));
    const full = subname ? `${resource.plural}/${subname}` : resource.plural;
    const user = this.#user(verb, this.#chance(0.6) ? [full] : [full, resource.plural], scoped ? namespace : '', name);
    const request: Request = { user, method, path, headers: {} };
    if (this.#chance(subresource?.protocol ? 0.8 : 0.06)) this.#upgrade(request, subresource);
    if (!request.protocols && !request.headers.Upgrade) this.#addBody(request, resource, subresource, name, namespace);
    if (request.headers['Content-Type'] === APPLY) query.push('fieldManager=test&force=true');
    if (method === 'GET' && !subresource && this.#chance(0.1)) request.headers.Accept = TABLE;
    if (query.some(Boolean)) request.path += `?${query.filter(Boolean).join('&')}`;
    return request;
  }

  #method(subresource: Subresource | undefined, prefix: string): string {
    if (prefix === 'watch' && this.#chance(0.6)) return 'GET';
    if (this.#chance(0.2)) return this.#pick(METHODS);
    if (subresource) return this.#pick(subresource.methods ?? ['GET', 'PUT', 'PATCH']);
    return this.#pick(['GET', 'GET', 'GET', 'POST', 'PUT', 'PATCH', 'DELETE']);
  }

  #parameters({ fieldSelectors = [] }: Resource, named: boolean): string[] {
    const { names, namespaces, labelSelectors } = this.#words;
    const term = (): string =>
      this.#pick([
        `metadata.name=${this.#pick(names)}`,
        `metadata.name==${this.#pick(names)}`,
        `metadata.name!=${this.#pick(names)}`,
        `metadata.namespace=${this.#pick(namespaces)}`,
        ...fieldSelectors,
      ]);
    const candidates: [probability: number, key: string, value: string][] = [
      [named ? 0.08 : 0.4, 'fieldSelector', this.#chance(0.2) ? `${term()},${term()}` : term()],
      [0.03, 'fieldSelector', term()],
      [named ? 0.05 : 0.2, 'labelSelector', this.#pick(labelSelectors)],
      [0.02, 'labelSelector', this.#pick(labelSelectors)],
      [0.03, 'dryRun', 'All'],
      [0.02, 'limit', this.#pick(['1000', 'many'])],
      [0.02, this.#pick(['name', 'namespace', 'path']), this.#pick(names)],
    ];
    return candidates
      .filter(([probability]) => this.#chance(probability))
      .map(([, key, value]) => `${key}=${encodeURIComponent(value)}`);
  }

  #spell(segments: string[]): string {
    const word = (): string => this.#pick(this.#chance(0.5) ? this.#words.names : KEYWORDS);
    // Later segments, which hold the names, are varied more often.
    const position = (): number => Math.floor(Math.sqrt(this.#random()) * segments.length);
    if (this.#chance(0.07)) segments.push(word());
    if (this.#chance(0.02)) segments[position()] = word();
    if (this.#chance(0.14)) {
      const index = position();
      segments[index] = this.#pick(RESPELLINGS)(segments[index]!, word());
    }
    if (this.#chance(0.06)) segments.push(this.#pick(['', '', '/']));
    const escaped = this.#chance(0.03) ? position() : 0;
    return segments.map((segment, index) => (index > 0 && index === escaped ? '%2F' : '/') + segment).join('');
  }

  /** Mostly a user whose role is close to the request, because any other is rejected before routing. */
  #user(verb: string, resources: readonly string[], namespace = '', name = ''): string {
    const [byVerb, byResource, byScope] = [this.#chance(0.85), this.#chance(0.93), this.#chance(0.7)];
    const close = this.#words.users.filter(
      (user) =>
        (!byScope || ((user.namespace ?? namespace) === namespace && (user.resourceNames?.includes(name) ?? true))) &&
        (!byVerb || (user.verbs?.includes(verb) ?? true)) &&
        (!byResource || (user.resources?.some((one) => resources.includes(one)) ?? true)),
    );
    return this.#pick(close.length > 0 ? close : this.#words.users).name;
  }

  #upgrade(request: Request, subresource: Subresource | undefined): void {
    const protocol = subresource?.protocol;
    if (request.method === 'GET' && this.#chance(0.9)) request.protocols = protocol ? [protocol] : [];
    else if (protocol)
      request.headers = {
        Connection: 'Upgrade',
        Upgrade: 'SPDY/3.1',
        'X-Stream-Protocol-Version': 'v4.channel.k8s.io',
      };
  }

  #addBody(
    request: Request,
    resource: Resource,
    subresource: Subresource | undefined,
    name: string,
    namespace: string,
  ): void {
    if (!['POST', 'PUT', 'PATCH'].includes(request.method)) return;
    const { names, namespaces } = this.#words;
    const changes = this.#pick(this.#words.metadata);
    const creates = request.method === 'POST' && !subresource && this.#chance(0.6);
    const object = objectOf(
      resource,
      creates ? 'new' : this.#chance(0.08) ? this.#pick(names) : name,
      this.#chance(0.08) ? this.#pick(namespaces) : namespace,
    );
    const metadata = { ...object.metadata, ...changes, labels: { ...object.metadata.labels, ...changes.labels } };
    const type = request.method === 'PATCH' ? this.#pick([MERGE, MERGE, JSON_PATCH, APPLY]) : 'application/json';
    request.headers['Content-Type'] = type;
    if (subresource?.body && !subresource.body.kind) request.body = subresource.body;
    else if (type === JSON_PATCH) request.body = [{ op: 'add', path: '/metadata/labels', value: metadata.labels }];
    else if (type === MERGE) request.body = { ...(subresource?.body ?? resource.patch), metadata };
    else request.body = { ...(subresource?.body ?? object), metadata };
  }

  #chance(probability: number): boolean {
    return this.#random() < probability;
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[Math.floor(this.#random() * choices.length)]!;
  }
}

export function generate(words: Vocabulary, seed: number, count: number): Request[] {
  const generator = new Generator(words, seed);
  return Array.from({ length: count }, () => generator.next());
}

export const isRead = ({ method }: Request): boolean => ['GET', 'HEAD', 'OPTIONS'].includes(method);

export function describe({ user, method, path, headers, protocols }: Request): string {
  const extras = Object.entries(headers).filter(
    ([name, value]) => value !== 'application/json' && !/^(Connection|X-Stream)/.test(name),
  );
  const notes = [...(protocols ? ['WebSocket'] : []), ...extras.map((header) => header.join(': '))];
  return `${method} ${path} as ${user}${notes.length > 0 ? ` (${notes.join(', ')})` : ''}`;
}

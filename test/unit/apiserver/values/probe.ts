/** Sends requests byte for byte and notes the responses with their number literals intact. */
import { setTimeout } from 'node:timers/promises';
import { rawJSON } from '../../../../src/machinery/api/object.ts';

export type Send = (path: string, init: RequestInit) => Promise<Response>;
export type Suite = (probe: Probe) => Promise<void>;
// biome-ignore lint/suspicious/noExplicitAny: responses have every shape
type Tree = any;
type Pick = (body: Tree) => unknown;

const FORMS = {
  get: ['GET', 'application/json'],
  json: ['POST', 'application/json'],
  yaml: ['POST', 'application/yaml'],
  put: ['PUT', 'application/json'],
  apply: ['PATCH', 'application/apply-patch+yaml'],
  merge: ['PATCH', 'application/merge-patch+json'],
  strategic: ['PATCH', 'application/strategic-merge-patch+json'],
  patch: ['PATCH', 'application/json-patch+json'],
  delete: ['DELETE', 'application/json'],
} as const;

export const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
export const DRY = '?dryRun=All';

export class Reply {
  readonly code: number;
  readonly bytes: Buffer;
  readonly warning: string | null;

  constructor(response: Response, bytes: Buffer) {
    this.code = response.status;
    this.bytes = bytes;
    this.warning = response.headers.get('warning');
  }

  get body(): Tree {
    return JSON.parse(String(this.bytes), (_, value, context?: { source: string }) =>
      typeof value === 'number' ? rawJSON(context!.source) : value,
    );
  }

  /** Causes are sorted because upstream's order is that of a Go map. Patched objects in errors hold uids and times. */
  summary(pick: Pick): string {
    const { body, code, warning } = this;
    if (code < 300) return `${code} ${JSON.stringify(pick(body))}${warning === null ? '' : ` ${warning}`}`;
    const causes = body.details?.causes?.map(({ field, message }: Tree) => `${field}: ${message}`).sort();
    return `${code} ${(causes?.join(' | ') ?? body.message).replace(/"\{.*\\"uid\\".*\}(\\n)?": /, 'OBJECT: ')}`;
  }
}

export class Probe {
  readonly answers: Record<string, string> = {};
  readonly #send: Send;

  constructor(send: Send) {
    this.#send = send;
  }

  async call(
    form: keyof typeof FORMS,
    path: string,
    content?: string | object,
    headers: Record<string, string> = {},
  ): Promise<Reply> {
    const [method, type] = FORMS[form];
    const manager =
      form === 'apply' && !path.includes('fieldManager') ? `${path.includes('?') ? '&' : '?'}fieldManager=probe` : '';
    const body =
      content instanceof Uint8Array
        ? new Uint8Array(content)
        : typeof content === 'string'
          ? content
          : JSON.stringify(content);
    const response = await this.#send(path + manager, {
      method,
      body,
      headers: { 'content-type': type, accept: 'application/json', 'user-agent': 'probe', ...headers },
    });
    return new Reply(response, Buffer.from(await response.arrayBuffer()));
  }

  async note(name: string, reply: Promise<Reply>, pick: Pick = (body) => body.spec ?? body.data): Promise<void> {
    this.answers[name] = (await reply).summary(pick);
  }

  /** Repeats a request until upstream's controllers have caught up. */
  async until(request: () => Promise<Reply>, isDone: (reply: Reply) => boolean): Promise<Reply> {
    for (let attempt = 0; ; attempt++) {
      const reply = await request();
      if (isDone(reply)) return reply;
      if (attempt === 100) throw new Error(`still ${reply.code}: ${String(reply.bytes).slice(0, 500)}`);
      await setTimeout(100);
    }
  }

  /** Applies a {@link definition} and returns the path of its collection. */
  async define(name: string, properties: object, version: object = {}): Promise<string> {
    const reply = await this.call('apply', `${DEFINITIONS}/things.${name}.test`, definition(name, properties, version));
    if (reply.code >= 300) throw new Error(String(reply.bytes));
    const path = `/apis/${name}.test/v1/things`;
    await this.until(
      () => this.call('get', path),
      ({ code }) => code === 200,
    );
    return path;
  }
}

export const definition = (name: string, properties: object, version: object = {}): object => ({
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: `things.${name}.test` },
  spec: {
    group: `${name}.test`,
    scope: 'Cluster',
    names: { plural: 'things', kind: 'Thing' },
    versions: [
      {
        name: 'v1',
        served: true,
        storage: true,
        schema: { openAPIV3Schema: { type: 'object', properties: { spec: { type: 'object', properties } } } },
        ...version,
      },
    ],
  },
});

export const thing = (group: string, spec: object, name = 'a'): object => ({
  apiVersion: `${group}.test/v1`,
  kind: 'Thing',
  metadata: { name },
  spec,
});

export const ANY = { 'x-kubernetes-preserve-unknown-fields': true };

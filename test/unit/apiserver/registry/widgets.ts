import { expect } from 'vitest';
import type { Outbound } from '../../../../src/apiserver/outbound/index.ts';
import { type Answer, type TestApp, testApp } from '../../../support/app.ts';

const DEFINITION = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions/widgets.acme.io';

export const struct = (properties: object, more: object = {}): object => ({ type: 'object', properties, ...more });

/** A version of widgets. The first one of a definition is stored. */
export const version = (name: string, schema: object, more: object = {}): object => ({
  name,
  served: true,
  schema: { openAPIV3Schema: schema },
  subresources: { status: {} },
  ...more,
});

export interface Widgets extends TestApp {
  /** Creates or replaces the definition. */
  define(...versions: object[]): Promise<void>;
  create(version: string, content: object, query?: string): Promise<Answer>;
  /** `rest`: a subresource or query. */
  patch(version: string, content: object, rest?: string): Promise<Answer>;
  get(version: string): Promise<Answer>;
}

export const widgetsPath = (version: string): string => `/apis/acme.io/${version}/widgets`;

export const BY_WEBHOOK = {
  strategy: 'Webhook',
  webhook: { conversionReviewVersions: ['v1'], clientConfig: { url: 'https://hook.test/convert' } },
};

/** `convert` gets each object with the desired `apiVersion`. */
export const conversionWebhook =
  (convert: (object: Answer['body']) => object): Outbound =>
  async ({ body }) => {
    const { request, ...review } = JSON.parse(await new Response(body).text());
    const { uid, objects, desiredAPIVersion: apiVersion } = request;
    const convertedObjects = objects.map((object: object) => convert({ ...object, apiVersion }));
    return Response.json({ ...review, response: { uid, result: { status: 'Success' }, convertedObjects } });
  };

/** An app for one widget, named `a`. With `convert`, the definition has a webhook that applies it to each object. */
export async function widgets(convert?: (object: Answer['body']) => object): Promise<Widgets> {
  const app = await testApp([], convert && conversionWebhook(convert));
  const conversion = convert && BY_WEBHOOK;
  const define = async (...all: object[]): Promise<void> => {
    const versions = all.map((one, i) => ({ ...one, storage: i === 0 }));
    const spec = { group: 'acme.io', scope: 'Cluster', names: { plural: 'widgets', kind: 'Widget' }, versions };
    const definition = { apiVersion: 'apiextensions.k8s.io/v1', kind: 'CustomResourceDefinition' };
    const { body } = await app.call(
      'PATCH',
      `${DEFINITION}?fieldManager=test`,
      { ...definition, metadata: { name: 'widgets.acme.io' }, spec: { ...spec, conversion } },
      { 'content-type': 'application/apply-patch+yaml' },
    );
    expect(body).toMatchObject(definition);
  };
  return {
    ...app,
    define,
    create: (name, content, query = '') =>
      app.call('POST', widgetsPath(name) + query, {
        apiVersion: `acme.io/${name}`,
        kind: 'Widget',
        metadata: { name: 'a' },
        ...content,
      }),
    patch: (name, content, rest = '') =>
      app.call('PATCH', `${widgetsPath(name)}/a${rest}`, content, { 'content-type': 'application/merge-patch+json' }),
    get: (name) => app.call('GET', `${widgetsPath(name)}/a`),
  };
}

/** A validating webhook for every write, and the ways in which it can deny one. */
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { Cluster } from '../support.ts';

export interface Review {
  uid: string;
  operation: 'CREATE' | 'UPDATE' | 'DELETE';
  resource: { group: string; resource: string };
  subResource?: string;
  name?: string;
}

export type Denial = (review: Review) => JsonObject;

/** A webhook that passes on an error of its own API calls sends such a Status. */
const likeServer =
  (code: number, reason: string, more: JsonObject = {}): Denial =>
  ({ name, resource }) => ({
    code,
    reason,
    message: 'not now, because it is being terminated',
    details: { name, group: resource.group, kind: resource.resource, ...more },
  });

export const DENIALS: Readonly<Record<string, Denial>> = {
  ...Object.fromEntries(
    [400, 403, 404, 409, 422, 429, 500].map((code) => [code, () => ({ code, message: 'not now' })]),
  ),
  NotFound: likeServer(404, 'NotFound'),
  AlreadyExists: likeServer(409, 'AlreadyExists'),
  Conflict: likeServer(409, 'Conflict'),
  NamespaceTerminating: likeServer(403, 'Forbidden', { causes: [{ reason: 'NamespaceTerminating' }] }),
  Invalid: likeServer(422, 'Invalid', { causes: [{ reason: 'FieldValueInvalid', field: 'spec.trustBundle' }] }),
  TooManyRequests: likeServer(429, 'TooManyRequests', { retryAfterSeconds: 1 }),
};

/** `decide` returns the Status of a denial, or undefined to admit. */
export async function clusterWithWebhook(
  settings: object,
  decide: (review: Review) => JsonObject | undefined,
): Promise<Cluster> {
  const cluster = await Cluster.make('all', undefined, settings);
  cluster.connection.outbound = async ({ body }) => {
    const { request, ...type } = (await new Response(body as BodyInit).json()) as { request: Review };
    const status = decide(request);
    return Response.json({ ...type, response: { uid: request.uid, allowed: status === undefined, status } });
  };
  await cluster.restart();
  await cluster.api.create('/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations', {
    metadata: { name: 'all' },
    webhooks: [
      {
        name: 'all.example.com',
        clientConfig: { url: 'https://webhook.example.com' },
        rules: [{ apiGroups: ['*'], apiVersions: ['*'], operations: ['*'], resources: ['*/*'] }],
        sideEffects: 'None',
        admissionReviewVersions: ['v1'],
      },
    ],
  });
  return cluster;
}

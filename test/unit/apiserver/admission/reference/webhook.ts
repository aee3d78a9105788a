/** The mock admission, conversion and authorization webhook of both servers. */
import type { Answer } from '../../../../support/app.ts';
import { create, REGISTRATION, type Step, settled, WEBHOOK_URL } from './steps.ts';

export const CLIENT_CONFIG = { url: WEBHOOK_URL.href, caBundle: '{ca}' };

export function webhook(kind: 'mutating' | 'validating', name: string, rules: object[], more: object = {}): Step {
  const common = { sideEffects: 'None', admissionReviewVersions: ['v1'], clientConfig: CLIENT_CONFIG };
  const webhooks = [{ name: `${name}.example.com`, rules, ...common, ...more }];
  return settled(create(`${REGISTRATION}/${kind}webhookconfigurations`, name, { webhooks }), 1000);
}

/** Metadata for which the webhook allows an object, with these fields in its response. It denies any other. */
export const responding = (response: object): object => ({ annotations: { response: JSON.stringify(response) } });

/** Metadata for which the webhook sets a field, or removes it without a value. */
export const patching = (path: string, value?: unknown): object =>
  responding({
    patchType: 'JSONPatch',
    patch: btoa(JSON.stringify([{ op: value === undefined ? 'remove' : 'add', path, value }])),
  });

/** Marks each object as converted, and fails on one that is `broken`. */
const conversion = ({ objects, desiredAPIVersion: apiVersion }: Answer['body']): object => ({
  result: { status: objects.some(({ broken }: Answer['body']) => broken) ? 'Failure' : 'Success' },
  convertedObjects: objects.map((object: object) => ({ ...object, apiVersion, converted: true })),
});

function admission({ object, oldObject }: Answer['body']): object {
  const wanted = (object ?? oldObject).metadata?.annotations?.response;
  return wanted === undefined ? { allowed: false } : { allowed: true, ...JSON.parse(wanted) };
}

/** Has no opinion, and gives the selectors that it got as its reason. */
function authorization({ resourceAttributes: { labelSelector, fieldSelector } = {} }: Answer['body']): object {
  return { allowed: false, reason: JSON.stringify({ labelSelector, fieldSelector }) };
}

export function respondTo(review: string): object {
  const { apiVersion, kind, request, spec } = JSON.parse(review);
  if (kind === 'SubjectAccessReview') return { apiVersion, kind, status: authorization(spec) };
  const response = kind === 'ConversionReview' ? conversion(request) : admission(request);
  return { apiVersion, kind, response: { uid: request.uid, ...response } };
}

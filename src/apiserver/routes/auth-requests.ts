/** The creates that store nothing: reviews, and the tokens of service accounts. */
import type { KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import type { Config } from '../config/index.ts';
import { readObject } from '../context/body.ts';
import type { RequestContext } from '../context/context.ts';
import { inNamespaceOf, serveReview } from '../registry/auth/access-reviews.ts';
import { issueServiceAccountToken } from '../registry/auth/token-request.ts';
import { formOf, respondObject } from '../registry/present.ts';
import { admitAndFill, admitCall } from '../registry/subresources/admitted.ts';
import { writeOptions } from '../request/options.ts';
import { expectedOf, scopeOf } from '../resources/endpoint.ts';
import { ensureNamespace } from '../resources/scope.ts';

export async function createReview(ctx: RequestContext, resource: Resource, config: Config): Promise<Response> {
  formOf(ctx, resource, false);
  const options = writeOptions(ctx.url.searchParams, 'CreateOptions');
  const sent = (await readObject(ctx, expectedOf(resource), options.fieldValidation)) as KubeObject;
  const body = inNamespaceOf(ctx, sent);
  const scope = scopeOf(ctx, resource, '', options);
  const review = await admitCall(scope, body, () => serveReview(config, ctx, resource.resource, body));
  return respondObject(ctx, resource, review, 201);
}

export async function createToken(ctx: RequestContext, resource: Resource, config: Config): Promise<Response> {
  const tokens: Resource = {
    ...resource,
    group: 'authentication.k8s.io',
    version: 'v1',
    groupVersion: 'authentication.k8s.io/v1',
    kind: 'TokenRequest',
  };
  formOf(ctx, tokens, false);
  const options = writeOptions(ctx.url.searchParams, 'CreateOptions');
  const body = await readObject(ctx, expectedOf(resource, 'token'), options.fieldValidation);
  const request = { ...body, metadata: body.metadata ?? {} } as KubeObject;
  const scope = scopeOf(ctx, resource, 'token', options);
  ensureNamespace(scope, request);
  const issued = await admitAndFill(scope, request, (validated) =>
    issueServiceAccountToken(config, ctx, request, validated),
  );
  return respondObject(ctx, tokens, issued, 201);
}

import * as v from 'valibot';
import { mapOf, objects, text } from '../../machinery/api/fields.ts';
import { isObject, type JsonObject } from '../../machinery/api/object.ts';
import { ExpiringCache } from '../../util/cache.ts';
import type { Settings } from '../config/admission/configuration.ts';
import { dictionary } from '../config/fields/dictionary.ts';
import type { Attributes, Plugin } from '../context/context.ts';
import { callHook } from '../context/hook.ts';
import { HookError, UNREACHABLE_CODE } from '../outbound/hook.ts';
import { isTransient, withRetries } from '../outbound/review-client.ts';
import { refusal } from './chain.ts';

const REMEMBERED = 1024;
const TIMEOUT_SECONDS = 30;
/** Part of the annotations of a pod that the backend is told. */
const TOLD = '.image-policy.k8s.io/';
const AUDIT = 'imagepolicywebhook.image-policy.k8s.io/';

const statusSchema = v.nullish(
  v.object({
    allowed: v.nullish(v.boolean()),
    reason: v.nullish(v.string()),
    auditAnnotations: v.nullish(dictionary(v.string(), v.nullable(v.string()))),
  }),
);

/** The spec of the ImageReview (imagepolicy.k8s.io/v1alpha1) that asks about the images of a pod. */
function reviewOf({ subresource, namespace, object }: Attributes): JsonObject {
  const spec = mapOf(object!.spec);
  const ordinary = [...objects(spec.containers), ...objects(spec.initContainers)];
  const containers = subresource === 'ephemeralcontainers' ? objects(spec.ephemeralContainers) : ordinary;
  const annotations = Object.entries(object!.metadata.annotations ?? {}).filter(([key]) => key.includes(TOLD));
  return {
    containers: containers.map(({ image }) => (text(image) === '' ? {} : { image: text(image) })),
    ...(annotations.length > 0 && { annotations: Object.fromEntries(annotations) }),
    namespace,
  };
}

/** Lets a backend outside of the cluster decide which images may run; its answers are remembered in the isolate. */
export function imagePolicyWebhook({ ImagePolicyWebhook: settings }: Settings): Plugin {
  const answers = new ExpiringCache<JsonObject>(REMEMBERED, 0);

  async function ask({ ctx }: Attributes, spec: JsonObject): Promise<JsonObject> {
    const { connection, allowSeconds, denySeconds, retryMilliseconds } = settings!;
    const client = { url: connection.server, caBundle: connection.authority };
    const key = JSON.stringify(spec);
    const known = answers.get(key, ctx.now().getTime());
    if (known !== undefined) return known;
    const review = {
      apiVersion: 'imagepolicy.k8s.io/v1alpha1',
      kind: 'ImageReview',
      metadata: {},
      spec,
      status: { allowed: false },
    };
    const answer = await withRetries(
      () => callHook(ctx, client, review, TIMEOUT_SECONDS, connection),
      (error) => error instanceof HookError && isTransient(error.code),
      ctx.sleep,
      retryMilliseconds,
    );
    if (!v.is(statusSchema, answer.status))
      throw new HookError('the status of the ImageReview has a field of the wrong type', UNREACHABLE_CODE);
    const status = mapOf(answer.status);
    const seconds = status.allowed === true ? allowSeconds : denySeconds;
    if (seconds > 0) answers.set(key, status, ctx.now().getTime(), seconds * 1000);
    return status;
  }

  return {
    name: 'ImagePolicyWebhook',
    resources: ['/pods', '/pods/ephemeralcontainers'],
    operations: ['CREATE', 'UPDATE'],
    validate: async (attributes) => {
      const { ctx } = attributes;
      const refuse = (why: string) => refusal(attributes, why);
      let status: JsonObject;
      try {
        status = await ask(attributes, reviewOf(attributes));
      } catch (error) {
        if (!(error instanceof HookError)) throw error;
        if (!settings!.defaultAllow) throw refuse(error.message);
        ctx.annotate?.(`${AUDIT}failed-open`, 'true');
        return;
      }
      const notes = isObject(status.auditAnnotations) ? status.auditAnnotations : {};
      for (const [key, value] of Object.entries(notes)) ctx.annotate?.(AUDIT + key, text(value));
      if (status.allowed === true) return;
      const reason = text(status.reason);
      throw refuse(
        reason === ''
          ? 'one or more images rejected by webhook backend'
          : `image policy webhook backend denied one or more images: ${reason}`,
      );
    },
  };
}

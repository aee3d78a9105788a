import { mapOf, objects } from '../../machinery/api/fields.ts';
import { isObject, type JsonObject } from '../../machinery/api/object.ts';
import { causes, plainError } from '../../machinery/status/status.ts';
import { aggregate } from '../../util/go-strings.ts';
import type { Attributes, Plugin } from '../context/context.ts';
import { refusal } from './chain.ts';
import { containersOf } from './pods.ts';

const ALWAYS = 'Always';

const imagesOf = (spec: JsonObject) => containersOf(spec).map(({ image }) => image);

/** Updates that bring no image of their own are left alone. */
function concerns({ object, old }: Attributes): boolean {
  if (old === undefined) return true;
  const known = new Set(imagesOf(mapOf(old.spec)));
  return imagesOf(mapOf(object?.spec)).some((image) => !known.has(image));
}

type PullPolicy = [field: string, policy: unknown];

const pullPolicies = (spec: JsonObject): PullPolicy[] => [
  ...['initContainers', 'containers', 'ephemeralContainers'].flatMap((list) =>
    objects(spec[list]).map(
      ({ imagePullPolicy }, i): PullPolicy => [`spec.${list}[${i}].imagePullPolicy`, imagePullPolicy],
    ),
  ),
  ...objects(spec.volumes).flatMap(({ image }, i): PullPolicy[] =>
    isObject(image) ? [[`spec.volumes[${i}].image.pullPolicy`, image.pullPolicy]] : [],
  ),
];

/** Makes every image be pulled, so that a pull secret is asked for even where a node has the image already. */
export const alwaysPullImages: Plugin = {
  name: 'AlwaysPullImages',
  resources: ['/pods'],
  operations: ['CREATE', 'UPDATE'],
  admit: (attributes) => {
    if (!concerns(attributes)) return;
    const spec = mapOf(attributes.object!.spec);
    for (const container of containersOf(spec)) container.imagePullPolicy = ALWAYS;
    for (const { image } of objects(spec.volumes)) if (isObject(image)) image.pullPolicy = ALWAYS;
  },
  validate: (attributes) => {
    if (!concerns(attributes)) return;
    const spec = mapOf(attributes.object!.spec);
    const errors = pullPolicies(spec)
      .filter(([, policy]) => policy !== ALWAYS)
      .map(([field, policy]) => `${field}: ${causes.notSupported(field, policy, [ALWAYS]).message}`);
    // Upstream joins its 403s into an error without a status.
    if (errors.length > 0) throw plainError(aggregate(errors.map((why) => refusal(attributes, why).message)));
  },
};

import { repeatedIndexes } from '../../util/lists.ts';
import type { KubeObject } from '../api/object.ts';
import { has, part, parts, requiredText, text, unchanged } from '../meta/checks.ts';
import { validateLabels } from '../meta/metadata.ts';
import { dnsLabelErrors } from '../meta/names.ts';
import { structure } from '../meta/structures.ts';
import { causes, type StatusCause } from '../status/status.ts';
import { resourceErrors } from './pods/containers.ts';
import { tolerationErrors } from './pods/scheduling.ts';
import { type Validator, withFixed } from './shared/validator.ts';

const LIST_KEYS = ['key', 'operator', 'value', 'effect'];

function validateClass(object: KubeObject): StatusCause[] {
  const scheduling = part(object, 'scheduling');
  const out = requiredText(object.handler, 'handler', dnsLabelErrors);
  if (has(object, 'overhead')) {
    out.push(...resourceErrors({ limits: part(part(object, 'overhead'), 'podFixed') }, 'overhead'));
  }
  const keys = parts(scheduling, 'tolerations').map((toleration) =>
    JSON.stringify(LIST_KEYS.map((key) => text(toleration[key]))),
  );
  const again = repeatedIndexes(keys);
  return [
    ...out,
    ...validateLabels(scheduling.nodeSelector, 'scheduling.nodeSelector'),
    ...tolerationErrors(parts(scheduling, 'tolerations'), 'scheduling.tolerations', false),
    ...parts(scheduling, 'tolerations').flatMap((toleration, i) =>
      again.has(i) ? [causes.duplicate(`scheduling.tolerations[${i}]`, structure('Toleration', toleration))] : [],
    ),
  ];
}

/** Runtime classes. */
export const runtimeClassValidators: readonly [string, Validator][] = [
  [
    'node.k8s.io/runtimeclasses',
    withFixed(validateClass, (object, old) => unchanged(text(object.handler), text(old.handler), 'handler')),
  ],
];

import { mapOf, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { labelValueErrors, qualifiedNameErrors } from '../../machinery/meta/labels.ts';
import { causes, forbidden, plainError } from '../../machinery/status/status.ts';
import { ownValue } from '../../util/own.ts';
import type { Attributes, Plugin } from '../context/context.ts';
import { subjectOf } from './chain.ts';
import { requireNamespace } from './namespace-exists.ts';

const ANNOTATION = 'scheduler.alpha.kubernetes.io/node-selector';
const DEFAULT = 'clusterDefaultNodeSelector';

type Labels = Record<string, string>;

function requireValid(field: string, value: string, errors: readonly string[]): void {
  if (errors.length > 0) throw plainError(`${field}: ${causes.invalid(field, value, errors.join('; ')).message}`);
}

/** Reads `key=value,key=value`. Throws 500 for anything else, as upstream does. */
function readLabels(selector: string): Labels {
  const labels: Labels = {};
  for (const part of selector === '' ? [] : selector.split(',')) {
    const sides = part.split('=');
    if (sides.length !== 2) throw plainError(`invalid selector: [${sides.join(' ')}]`);
    const [key = '', value = ''] = sides.map((side) => side.trim());
    requireValid('<nil>', key, qualifiedNameErrors(key));
    requireValid(`[${key}]`, value, labelValueErrors(value));
    labels[key] = value;
  }
  return labels;
}

const conflict = (a: Labels, b: Labels): boolean =>
  Object.entries(a).some(([key, value]) => Object.hasOwn(b, key) && b[key] !== value);

async function selectorOf(attributes: Attributes): Promise<Labels> {
  const own = (await requireNamespace(attributes)).metadata.annotations?.[ANNOTATION];
  return readLabels(own ?? attributes.ctx.config.admission.PodNodeSelector[DEFAULT] ?? '');
}

const ownSelector = ({ spec }: KubeObject): Labels =>
  Object.fromEntries(Object.entries(mapOf(mapOf(spec).nodeSelector)).map(([key, value]) => [key, text(value)]));

async function check(attributes: Attributes): Promise<Labels> {
  const { ctx, namespace } = attributes;
  const object = attributes.object!;
  const own = ownSelector(object);
  const wanted = await selectorOf(attributes);
  const refuse = (why: string) => forbidden(subjectOf(attributes), object.metadata.name ?? '', why);
  if (conflict(wanted, own)) throw refuse('pod node label selector conflicts with its namespace node label selector');
  const merged = { ...wanted, ...own };
  const allowed = readLabels(ownValue(ctx.config.admission.PodNodeSelector, namespace) ?? '');
  const strange = Object.entries(merged).some(([key, value]) => allowed[key] !== value);
  if (Object.keys(allowed).length > 0 && strange) {
    throw refuse('pod node label selector labels conflict with its namespace whitelist');
  }
  return merged;
}

/** Keeps the pods of a namespace on the nodes that are its own. */
export const podNodeSelector: Plugin = {
  name: 'PodNodeSelector',
  resources: ['/pods'],
  operations: ['CREATE'],
  admit: async (attributes) => {
    const merged = await check(attributes);
    if (Object.keys(merged).length > 0) mapOf(attributes.object!.spec).nodeSelector = merged;
  },
  validate: async (attributes) => {
    await check(attributes);
  },
};

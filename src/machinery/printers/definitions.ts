import { at, condition, mapOf, objects, text, texts } from '../api/fields.ts';
import { createdAt, nameOf } from './format.ts';
import type { Printer } from './printer.ts';

/** A CustomResourceDefinition, in releases that give it columns of its own. */
export const printDefinition: Printer = (o) => {
  const { scope, group, names, versions } = mapOf(o.spec);
  const served = objects(versions)
    .filter((version) => version.served === true)
    .map(({ name, storage }) => (storage === true ? `${text(name)}(storage)` : text(name)));
  return [
    nameOf(o),
    text(scope),
    served.sort().join(','),
    createdAt(o),
    text(group),
    text(at(names, 'kind')),
    texts(at(names, 'shortNames')).join(','),
    condition(at(o.status, 'conditions'), 'Established')?.status === 'True',
  ];
};

import { type Gate, isEnabled } from '../api/features.ts';
import type { JsonObject, JsonValue, KubeObject } from '../api/object.ts';
import type { Resource } from '../api/resource.ts';
import { badRequest } from '../status/status.ts';
import { accessPrinters } from './access.ts';
import { autoscalingPrinters } from './autoscaling.ts';
import { type Column, columnsOf, scaleColumns } from './columns.ts';
import { corePrinters } from './core.ts';
import { customScaleTable, customTable } from './custom.ts';
import { printDefinition } from './definitions.ts';
import { createdAt, nameOf } from './format.ts';
import { networkingPrinters } from './networking.ts';
import { type ListMeta, type MetaVersion, toPartialObjectMetadata } from './partial.ts';
import { podConditions, podPrinters } from './pods.ts';
import { byPrecedence, policyPrinters } from './policies.ts';
import { type Printer, printerKey } from './printer.ts';
import { storageClassAmong, storagePrinters } from './storage.ts';
import { workloadPrinters } from './workloads.ts';

export type IncludeObject = 'None' | 'Metadata' | 'Object';

export interface TableOptions {
  includeObject: IncludeObject;
  version: MetaVersion;
  /** Metadata of the list, or only the resourceVersion of the one object. */
  listMeta: ListMeta;
  /** What ages count up to. */
  now: Date;
  /** False from a watch's second event on. */
  columns?: boolean;
  /** The objects are Scales of the resource. */
  scale?: boolean;
  /** The table shows one object, not a list. */
  single?: boolean;
}

/** How one resource looks as a table. */
interface TableForm {
  columns: Column[];
  print: Printer;
  /** Replaces `print` where a row depends on the other objects of its list. */
  printAmong?: (listed: readonly KubeObject[]) => Printer;
  conditions?: (object: KubeObject) => JsonValue | undefined;
  order?: (a: KubeObject, b: KubeObject) => number;
  /** An empty table's rows are null where upstream has no printer of its own. */
  emptyRows: JsonValue[] | null;
  /** Column definitions come with every event of a watch. */
  alwaysColumns: boolean;
}

const printers: ReadonlyMap<string, Printer> = new Map(
  [
    accessPrinters,
    autoscalingPrinters,
    corePrinters,
    networkingPrinters,
    podPrinters,
    policyPrinters,
    storagePrinters,
    workloadPrinters,
  ].flatMap((group) => Object.entries(group)),
);

const conditions: Readonly<Record<string, TableForm['conditions']>> = { '/pods': podConditions };
const orders: Readonly<Record<string, TableForm['order']>> = {
  'flowcontrol.apiserver.k8s.io/flowschemas': byPrecedence,
};
const columnsInEveryEvent = new Set(['apiregistration.k8s.io/apiservices']);

/** What later releases changed in the form of a resource. */
const changedForms: Readonly<Record<string, readonly [Gate, Partial<TableForm>]>> = {
  'apiextensions.k8s.io/customresourcedefinitions': ['DefinitionTableColumns', { print: printDefinition }],
  'storage.k8s.io/storageclasses': ['EffectiveDefaultStorageClass', { printAmong: storageClassAmong }],
};

const printDefault: Printer = (object) => [nameOf(object), createdAt(object)];

/** Isolate cache of forms: each follows from its row alone and goes with it. */
const forms = new WeakMap<Resource, TableForm>();

function tableForm(resource: Resource, scale = false): TableForm {
  const known = scale ? undefined : forms.get(resource);
  if (known !== undefined) return known;
  const form = makeForm(resource, scale);
  if (!scale) forms.set(resource, form);
  return form;
}

function makeForm(resource: Resource, scale: boolean): TableForm {
  const common = { emptyRows: [], alwaysColumns: false };
  if (resource.custom !== undefined) {
    const { custom } = resource;
    return {
      ...common,
      ...(scale && custom.scale ? customScaleTable(custom.scale) : customTable(custom.printerColumns)),
    };
  }
  if (scale) return { ...common, columns: scaleColumns, print: printers.get('autoscaling/scales')! };
  const key = printerKey(resource);
  const print = printers.get(key);
  const [gate, changes] = changedForms[key] ?? [];
  return {
    columns: columnsOf(resource.groupVersion, resource.resource, resource.release),
    print: print ?? printDefault,
    ...(conditions[key] === undefined ? {} : { conditions: conditions[key] }),
    ...(orders[key] === undefined ? {} : { order: orders[key] }),
    emptyRows: print === undefined ? null : [],
    alwaysColumns: columnsInEveryEvent.has(key),
    ...(gate !== undefined && isEnabled({ kubernetesVersion: resource.release }, gate) && changes),
  };
}

/** Whether the rows of a resource are in another order than its keys. */
export const sortsRows = (resource: Resource): boolean => tableForm(resource).order !== undefined;

const includes: ReadonlySet<string> = new Set(['None', 'Metadata', 'Object']);

/** The `includeObject` query parameter of a Table request. Throws 400 if it is none of the three. */
export function parseIncludeObject(query: URLSearchParams): IncludeObject {
  const value = query.get('includeObject') || 'Metadata';
  if (includes.has(value)) return value as IncludeObject;
  throw badRequest(
    `Unable to convert to Table as requested: includeObject: Invalid value: ${JSON.stringify(value)}: must be 'Metadata', 'Object', 'None', or empty`,
  );
}

/** The bookmark that ends the initial events of a watch keeps its metadata whatever the client wants included. */
const endsInitialEvents = (object: KubeObject) => object.metadata.annotations?.['k8s.io/initial-events-end'] === 'true';

function rowObject(object: KubeObject, resource: Resource, options: TableOptions): JsonValue {
  if (options.includeObject === 'Object') {
    if (options.scale || (object.kind !== undefined && object.apiVersion !== undefined)) return object;
    return { kind: resource.kind, apiVersion: resource.groupVersion, ...object };
  }
  if (options.includeObject === 'None' && !endsInitialEvents(object)) return null;
  return toPartialObjectMetadata(object, options.version);
}

/** Objects of one resource, in the version that its row names, as a metav1.Table. */
export function toTable(objects: readonly KubeObject[], resource: Resource, options: TableOptions): JsonObject {
  const form = tableForm(resource, options.scale);
  const now = options.now.getTime();
  const ordered = form.order === undefined ? objects : [...objects].sort(form.order);
  const print = form.printAmong?.(options.single ? [] : objects) ?? form.print;
  const rows = ordered.map((object) => {
    const rowConditions = form.conditions?.(object);
    return {
      cells: print(object, now),
      ...(rowConditions === undefined ? {} : { conditions: rowConditions }),
      object: rowObject(object, resource, options),
    };
  });
  return {
    kind: 'Table',
    apiVersion: `meta.k8s.io/${options.version}`,
    metadata: options.listMeta,
    columnDefinitions: options.columns === false && !form.alwaysColumns ? null : form.columns,
    rows: rows.length === 0 ? form.emptyRows : rows,
  };
}

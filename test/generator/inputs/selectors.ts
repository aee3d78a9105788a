/**
 * Field selectors to try on every resource besides the scalar fields of its schema. Upstream's conversion functions
 * (`AddFieldLabelConversionFunc`) accept some names that are aliases, or that belong to another version or to a list.
 */
export const EXTRA_SELECTORS: readonly string[] = [
  'involvedObject.apiVersion',
  'involvedObject.fieldPath',
  'involvedObject.kind',
  'involvedObject.name',
  'involvedObject.namespace',
  'involvedObject.resourceVersion',
  'involvedObject.uid',
  'name',
  'namespace',
  'reportingComponent',
  'reportingController',
  'source',
  'spec.host',
  'status.podIPs',
  'status.successful',
];

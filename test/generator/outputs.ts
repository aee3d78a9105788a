const TABLES = 'src/machinery/api/tables';

/** Each generated file, and its folder in the checkout. */
export const OUTPUTS = {
  'bootstrap.json': TABLES,
  'defaults.json': TABLES,
  'features.json': TABLES,
  'fieldselectors.json': TABLES,
  'internal-types.json': TABLES,
  'metadata-strategies.json': TABLES,
  'operations.json': TABLES,
  'protobuf.json': TABLES,
  'resources.json': TABLES,
  'tables.json': TABLES,
  'types.json': TABLES,
  'validations.json': TABLES,
  'fieldorder.json': TABLES,
  'gotypes.json': TABLES,
  'parameter-names.json': TABLES,
  'observed.json': 'test/unit/machinery/api/testdata',
} as const;

export type Output = keyof typeof OUTPUTS;

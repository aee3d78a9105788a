import type { Plugin } from '../context/context.ts';

/**
 * Plugins that upstream runs although the features are off that they are for: they look at nothing, and the metrics count
 * them as passed.
 */
export const idle: readonly Plugin[] = [
  { name: 'PodGroupProtection', operations: ['CREATE'], resources: [], admit: () => undefined },
  { name: 'PodGroupWorkloadExists', operations: ['CREATE'], resources: [], validate: () => undefined },
  { name: 'JobValidation', operations: ['UPDATE'], resources: [], validate: () => undefined },
];

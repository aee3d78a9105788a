import { authorizer } from './authorizer.ts';
import { defaults } from './default-plugins.ts';
import { devices } from './devices.ts';
import { indirect } from './indirect.ts';
import { matching } from './matching.ts';
import { namespaces } from './namespaces.ts';
import { nodes } from './nodes.ts';
import { optional } from './optional-plugins.ts';
import { params } from './params.ts';
import type { Scenario } from './steps.ts';
import { subresources } from './subresources.ts';

/** By the name of their recording. */
export const scenarios: Readonly<Record<string, Scenario>> = {
  matching,
  params,
  authorizer,
  namespaces,
  subresources,
  devices,
  nodes,
  defaults,
  optional,
  indirect,
};

/** The optional control loops that a cluster runs. */
import type { Resource } from '../../machinery/api/resource.ts';
import { compareVersions } from '../../machinery/api/version.ts';
import { CONTROL_LOOPS, isLoopOn, type LoopName } from '../../protocol/services/control-loops.ts';
import { controllerWork } from '../../protocol/services/controller-work.ts';
import type { WorkItem } from '../../protocol/storage/keyspace.ts';
import { rootCA } from './agents.ts';
import type { Config } from './index.ts';
import { servedApis } from './served-apis.ts';

const requiredBy = (name: LoopName): string | undefined => CONTROL_LOOPS.find((loop) => loop.name === name)?.requires;

export const isGatedLoop = (loop: LoopName): boolean => requiredBy(loop) !== undefined;

/** The most stable served version of a built-in resource whose name only one group has. */
export const servedRow = (config: Config, resource: string): Resource | undefined =>
  [...servedApis(config).values()]
    .flatMap((rows) => rows.get(resource) ?? [])
    .sort((a, b) => compareVersions(a.version, b.version))[0];

export function runsLoop(config: Config, loop: LoopName): boolean {
  const resource = requiredBy(loop);
  return isLoopOn(config.controlLoops, loop) && (resource === undefined || servedRow(config, resource) !== undefined);
}

/** Work that follows from the settings, and that no object would trigger. */
export const startupWork = (config: Config): WorkItem[] => [
  ...(runsLoop(config, 'clustertrustbundle-publisher') && rootCA(config) !== ''
    ? [controllerWork('clustertrustbundle-publisher')]
    : []),
  ...(config.ingress === 'off' ? [] : [controllerWork('ingress')]),
];

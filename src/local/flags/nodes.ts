import { MAX_CONTAINER_NODES } from '../../machinery/meta/container-nodes.ts';
import { UsageError } from '../usage.ts';
import { flagGroup, type ParsedFlags } from './group.ts';
import { integer, oneOf, string } from './values.ts';

/** In the order in which they are tried. */
export const ENGINES = ['docker', 'podman'] as const;
export type EngineName = (typeof ENGINES)[number];

/** In a data folder whose clusters have asked for nodes. */
export const HOST_FILE = 'node-host.json';

export const nodeFlags = flagGroup({
  nodes: {
    type: integer(0, MAX_CONTAINER_NODES),
    help: 'nodes that run real containers, with Docker or Podman; implies --workload-controllers; a data folder keeps them, and 0 removes them and their volumes',
  },
  'node-image': { type: string('NAME'), help: 'a prebuilt node image; by default one is built on first use' },
  'node-engine': { type: oneOf(...ENGINES), help: 'the container engine; by default the first that works' },
});

/** Throws UsageError. */
export function checkNodeFlags({ values }: ParsedFlags): void {
  if (values.nodes && values['simulated-nodes'])
    throw new UsageError('--nodes cannot be combined with --simulated-nodes, which would take the pods.');
  if (values.nodes && values.offline)
    throw new UsageError('--nodes cannot be combined with --offline, which calls no node.');
}

/** For the commands that host no nodes. Throws UsageError. */
export function refuseNodeFlags({ given }: ParsedFlags): void {
  const name = Object.keys(nodeFlags.flags).find((flag) => flag in given);
  if (name !== undefined) throw new UsageError(`--${name} applies only to gunwale start and gunwale run: omit it.`);
}

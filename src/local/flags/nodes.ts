import { MAX_CONTAINER_NODES } from '../../machinery/meta/container-nodes.ts';
import { UsageError } from '../usage.ts';
import { flagGroup, type ParsedFlags } from './group.ts';
import { authorityList, mountList, type NodeSettings, readAuthorities, registryList } from './node-settings.ts';
import { integer, oneOf, string } from './values.ts';

/** In the order in which they are tried. */
export const ENGINES = ['docker', 'podman'] as const;
export type EngineName = (typeof ENGINES)[number];

export const VOLUME_CHOICES = ['adopt', 'empty'] as const;
export type VolumeChoice = (typeof VOLUME_CHOICES)[number];

/** In a data folder whose clusters have asked for nodes. */
export const HOST_FILE = 'node-host.json';

export const nodeFlags = flagGroup({
  nodes: {
    type: integer(0, MAX_CONTAINER_NODES),
    help: 'nodes that run real containers, with Docker or Podman; implies --workload-controllers; a data folder keeps them, and 0 removes them and their volumes',
  },
  'node-image': { type: string('NAME'), help: 'a prebuilt node image; by default one is built on first use' },
  'node-engine': { type: oneOf(...ENGINES), help: 'the container engine; by default the first that works' },
  'node-mount': {
    type: mountList,
    help: 'mount a folder or file of this machine into each node, for hostPath volumes; repeatable',
  },
  'node-registry': {
    type: registryList,
    help: "pull a registry's images from this mirror, or use a registry with plain HTTP or on this machine's loopback; repeatable",
  },
  'node-ca': {
    type: authorityList,
    help: "further CA certificates to trust for pulls and for the node image's downloads; repeatable",
  },
  'node-volumes': {
    type: oneOf(...VOLUME_CHOICES),
    help: "after a warning about the nodes' volumes: adopt those of a folder that has moved, or start with empty ones in place of those that are missing",
  },
});

const SETTINGS: readonly (keyof NodeSettings)[] = ['node-image', 'node-mount', 'node-registry', 'node-ca'];

export const givenNodeSettings = ({ values }: ParsedFlags): NodeSettings =>
  Object.fromEntries(SETTINGS.filter((name) => values[name] !== undefined).map((name) => [name, values[name]]));

/** Throws UsageError. */
export function checkNodeFlags(parsed: ParsedFlags): void {
  const { values } = parsed;
  readAuthorities(givenNodeSettings(parsed)['node-ca']);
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

import type { EngineName, VolumeChoice } from '../../local/flags/nodes.ts';
import type { Release } from '../../machinery/api/releases.ts';
import type { TargetFlags } from '../shared/target.ts';

interface EngineFlags {
  nodeEngine?: EngineName;
}

export interface HostFlags extends TargetFlags, EngineFlags {
  maxNodes: number;
  /** Bytes. */
  memory: number;
  nodeImage?: string;
  nodeMount?: string[];
  nodeRegistry?: string[];
  nodeCa?: string[];
  nodeVolumes?: VolumeChoice;
  stateDir?: string;
}

export interface LoadFlags extends TargetFlags, EngineFlags {
  cluster?: string;
}

export interface BuildFlags extends EngineFlags {
  kubernetesVersion: Release;
  tag?: string;
  buildArg?: string[];
  nodeCa?: string[];
}

/** The records of nodes that have joined through an agent. They are policy, so routing a call costs no read. */

import type { StoredRecord } from '../../protocol/storage/keyspace.ts';
import { parseJsonBytes } from '../../util/json-bytes.ts';

export const AGENTS_PREFIX = '/gunwale/settings/agents/';

export const agentKey = (node: string): string => AGENTS_PREFIX + node;

export interface NodeAgent {
  name: string;
  /** Names its Tunnel object. Random, and new at each join. */
  tunnel: string;
  /** The object that it had until that could not be reached. Streams may still run through it. */
  replaced?: { tunnel: string; at: number };
  serviceTraffic: boolean;
  joinedAt: string;
}

export const parseAgent = ({ value }: StoredRecord): NodeAgent => parseJsonBytes<NodeAgent>(value);

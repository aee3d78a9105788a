/** What an agent keeps between runs. */
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import * as v from 'valibot';
import { readGiven, writePrivately } from '../../local/files/files.ts';
import { UsageError } from '../../local/usage.ts';

const STATE_FILE = 'agent.json';

const schema = v.object({
  version: v.literal(1),
  server: v.string(),
  authority: v.string(),
  serverName: v.string(),
  node: v.string(),
  /** SHA-256 of the join token, so that the command that joined can be run again. */
  joinedWith: v.string(),
  credential: v.object({ token: v.string(), issuedAt: v.string(), expiresAt: v.string() }),
  /** Signs what only this node's kubelet and agent show each other. */
  nodeCA: v.object({ cert: v.string(), key: v.string() }),
  podNetwork: v.optional(v.boolean()),
});

export type AgentState = v.InferOutput<typeof schema>;

/** Throws UsageError. */
export function createStateDir(dir: string): void {
  try {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
  } catch (error) {
    throw new UsageError(`${(error as Error).message}: run the agent as root, or choose another --state-dir.`);
  }
}

/** Undefined before the node has joined. Throws UsageError for a damaged file. */
export function readState(dir: string): AgentState | undefined {
  const path = join(dir, STATE_FILE);
  if (!existsSync(path)) return undefined;
  const result = v.safeParse(v.pipe(v.string(), v.parseJson(), schema), readGiven('state file', path));
  if (result.success) return result.output;
  throw new UsageError(`${path} is damaged or from a newer version: remove it, and join with a new token.`);
}

export function writeState(dir: string, state: AgentState): void {
  writePrivately(join(dir, STATE_FILE), `${JSON.stringify(state, null, 2)}\n`, { flush: true });
}

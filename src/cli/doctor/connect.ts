/** Opens the doctor's session on the chosen cluster. */
import { accessCluster } from '../cluster/access.ts';
import type { TargetFlags } from '../shared/target.ts';
import { Session } from './session.ts';

export async function openSession(flags: TargetFlags & { cluster?: string }, timeoutMs: number): Promise<Session> {
  const { client, issued } = await accessCluster(flags, 'gunwale-doctor', timeoutMs);
  return new Session(client, timeoutMs, issued);
}

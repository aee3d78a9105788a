import { type Command, Option } from 'commander';
import {
  KEY_KINDS,
  type KeyKind,
  type RotationResult,
  type RotationStatus,
} from '../../apiserver/tenants/credentials.ts';
import { whenIdle, withTimeoutFlag } from '../shared/busy.ts';
import { clusterPath, managementCommand, systemClient } from '../shared/management.ts';
import { printTable, say } from '../shared/output.ts';
import type { TargetFlags } from '../shared/target.ts';

interface Flags extends TargetFlags {
  only?: KeyKind;
  finish?: true;
  status?: true;
  /** Seconds. */
  timeout: number;
}

export function declareRotate(parent: Command): void {
  const summary = "begin or finish replacing a cluster's CAs and service account key";
  withTimeoutFlag(managementCommand(parent, 'rotate <name>', summary), 'how long to wait for another operation')
    .addOption(new Option('--only <keys>', 'rotate one kind of keys').choices(KEY_KINDS))
    .option('--finish', 'stop trusting the old keys')
    .addOption(new Option('--status', 'show which rotations are in progress').conflicts(['finish', 'only']))
    .action((name: string, flags: Flags) => (flags.status ? printStatus(name, flags) : rotate(name, flags)));
}

async function printStatus(name: string, flags: Flags): Promise<void> {
  const { rotating } = await systemClient(flags).json<RotationStatus>('GET', clusterPath(name, 'rotate'));
  const rows = KEY_KINDS.map((kind) => [kind, rotating.includes(kind) ? 'in progress' : 'none']);
  printTable([['KEYS', 'ROTATION'], ...rows]);
}

const OUTCOMES = {
  begin: { changed: 'the new key signs, and the old one is still trusted', same: 'a rotation is already in progress' },
  finish: { changed: 'the old key is no longer trusted', same: 'no rotation is in progress' },
};

async function rotate(name: string, flags: Flags): Promise<void> {
  const phase = flags.finish ? 'finish' : 'begin';
  const keys = flags.only ? [flags.only] : KEY_KINDS;
  const path = clusterPath(name, 'rotate');
  const system = systemClient(flags);
  const { changed } = await whenIdle(flags.timeout * 1000, () =>
    system.json<RotationResult>('POST', path, { phase, keys }),
  );
  for (const kind of keys) say(`${kind}: ${OUTCOMES[phase][changed.includes(kind) ? 'changed' : 'same']}.`);
  if (phase === 'begin') say('Once clients have new certificates and tokens, repeat this command with --finish.');
}

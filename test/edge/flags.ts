import { resolve } from 'node:path';
import { Command, InvalidArgumentError } from 'commander';
import { declareSettingFlags } from '../../src/cli/shared/setting-flags.ts';
import { settingsOf } from '../../src/local/settings.ts';
import { LOCATIONS, type Location } from '../../src/protocol/groups/placement.ts';
import { DEFAULT_REGIONS } from './rig/platform/index.ts';
import type { RigOptions } from './rig/rig.ts';

/** Reads the flags of `npm run edge`. Exits for `--help` and for an invalid rig flag; throws for an invalid setting. */
export function parseRigFlags(args: string[]): RigOptions {
  const command = new Command('npm run edge --')
    .description('Runs the deployed bundle on a local model of Cloudflare.')
    .option('--port <N>', 'port on 127.0.0.1; 0 picks a free one', integer(0, 65_535), 6443)
    .option('--data <DIR>', 'data folder', '.wrangler/edge')
    .option('--rtt <MS>', 'round trip between two regions', integer(0, 10_000), 0)
    .option('--regions <NAME,...>', 'regions of Workers and replicas', regions, DEFAULT_REGIONS)
    .option('--isolates <N>', 'Worker isolates (default: one per region, at least 2)', integer(1, 16))
    .option('--isolate-clusters', "run each cluster's API server in an isolate of its own")
    .option('--ingress-domain <DOMAIN>', 'serve Ingresses below this domain, such as ingress.localhost')
    .optionsGroup('Cluster settings:');
  const settingFlags = declareSettingFlags(command);
  command.parse(args, { from: 'user' });
  const options = command.opts<RigOptions & { data: string }>();
  return { ...options, data: resolve(options.data), settings: settingsOf(settingFlags()) };
}

export function integer(min: number, max: number): (text: string) => number {
  return (text) => {
    if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
    throw new InvalidArgumentError(`Expected a whole number from ${min} to ${max}.`);
  };
}

function regions(text: string): readonly Location[] {
  const names = text.split(',') as Location[];
  if (names.every((name) => LOCATIONS.includes(name))) return names;
  throw new InvalidArgumentError(`Choose from ${LOCATIONS.join(', ')}.`);
}

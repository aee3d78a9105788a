import { MAIN } from '../../keyspace/shared/shards.ts';
import { didYouMean } from '../../local/suggest.ts';
import { oneLine } from '../../local/terminal.ts';
import { UsageError } from '../../local/usage.ts';
import type { Members as Membership } from '../../protocol/groups/members.ts';
import { Client } from '../shared/client.ts';
import { type Members, type MembersResponse, membersPath } from '../shared/cluster-api.ts';
import { systemClient } from '../shared/management.ts';
import { type OutputFormat, printAs } from '../shared/output.ts';
import { clusterUrl, findCluster, findTarget, type TargetFlags } from '../shared/target.ts';
import { abandon } from './abandon.ts';
import { RECOVER_TIMEOUT_MS, recover } from './recover.ts';

const USAGE =
  'Usage: gunwale replicas [--data DIR] [--cluster NAME] [--shard NAME] [list | replace ID | transfer ID | abandon ID | recover [--yes] [--dry-run]]';

const ACTIONS = ['list', 'replace', 'transfer', 'abandon', 'recover'];

export interface ReplicasFlags extends TargetFlags {
  cluster?: string;
  shard?: string;
  output?: OutputFormat;
  yes?: boolean;
  dryRun?: boolean;
}

interface StepResponse extends Partial<MembersResponse> {
  done?: boolean;
  id?: number;
  phase?: string;
}

/** The versions are absent if the server reports none. */
type Listing = Members & Partial<Pick<MembersResponse, 'codeVersion' | 'replicas'>>;

/** `npm run replicas`: shows the members of a running cluster, replaces one, hands leadership over, or recovers it. */
export async function replicas(args: string[], flags: ReplicasFlags): Promise<number> {
  const { action, id } = parse(args);
  if (flags.dryRun && action !== 'recover') throw new UsageError('--dry-run applies only to recover.');
  const { shard = MAIN } = flags;
  const { connection, localData, name } = findCluster(flags);
  if (localData === undefined) process.stderr.write(`Using ${connection.server}\n`);
  const send = (method: string, body?: object) =>
    new Client(connection).json<StepResponse>(method, membersPath(shard), body);
  const print = (listing: Listing): void => (flags.output ? printAs(flags.output, listing) : printTable(listing));
  if (action === 'list') {
    const { members, codeVersion, replicas, shards = [] } = await send('GET');
    for (const { id, fault } of replicas ?? [])
      if (fault) process.stderr.write(`Warning: replica ${id}: ${oneLine(fault)}\n`);
    print({ ...members!, ...(codeVersion !== undefined && { codeVersion, replicas }) });
    const others = shards.filter((other) => other !== shard);
    if (others.length > 0)
      process.stderr.write(`This is shard ${shard}. Pass --shard for the others: ${oneLine(others.join(', '))}\n`);
    return 0;
  }
  if (action === 'abandon') {
    const members = async (): Promise<Membership> => (await send('GET')).members as Membership;
    process.stdout.write(await abandon(systemClient(flags), { name, shard, id, members, localData }));
    return 0;
  }
  if (action === 'recover') {
    const operator = findTarget(flags).connection;
    const client = new Client({ ...operator, server: clusterUrl(operator.server, name) }, RECOVER_TIMEOUT_MS);
    const members = await recover(client, { name, shard, yes: flags.yes, dryRun: flags.dryRun });
    if (members === undefined) return 0;
    if (!flags.output) process.stdout.write(`Cluster ${name} is recovered.\n`);
    print(members);
    return 0;
  }
  for (let last = ''; ;) {
    const response = await send('POST', { [action]: id });
    if (response.done) {
      if (action === 'replace' && !flags.output)
        process.stdout.write(`Replica ${response.id} has taken the place of ${id}.\n`);
      print(response.members!);
      return 0;
    }
    const line = `replica ${response.id}: ${response.phase}`;
    if (line !== last) process.stderr.write(`${line}\n`);
    last = line;
  }
}

function parse([action = 'list', id]: string[]): { action: string; id: number } {
  if (!ACTIONS.includes(action))
    throw new UsageError(`Unknown action "${action}".${didYouMean(action, ACTIONS)}\n${USAGE}`);
  const takesId = ['replace', 'transfer', 'abandon'].includes(action);
  const isValid = takesId
    ? /^[1-9]\d*$/.test(id ?? '')
    : action === 'list' || (action === 'recover' && id === undefined);
  if (!isValid) throw new UsageError(USAGE);
  return { action, id: Number(id) };
}

function printTable({ leader, voters, learners, codeVersion, replicas }: Listing): void {
  if (codeVersion !== undefined) process.stderr.write(`The Worker runs version ${oneLine(codeVersion)}\n`);
  const lines = [...voters, ...learners].map((id) => {
    const role = id === leader ? 'leader' : voters.includes(id) ? 'follower' : 'without a vote yet';
    if (codeVersion === undefined) return `${id}\t${role}\n`;
    const replica = replicas?.find((each) => each.id === id);
    const version = replica?.codeVersion ?? (replica?.roundTripMs === null ? 'unreachable' : 'unknown version');
    return `${id}\t${role}\t${oneLine(version)}\n`;
  });
  process.stdout.write(lines.join(''));
}

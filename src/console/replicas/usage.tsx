import type { VNode } from 'preact';
import type { CostEstimate, CostItem } from '../../apiserver/metrics/cost.ts';
import type { RaftGroupView } from '../../apiserver/tenants/overview.ts';
import { Command, commandLine } from '../components/command.tsx';
import { Meter } from '../components/values.tsx';
import { bytes, compact, dollars, plural, span } from '../format.ts';

const NEARLY_FULL = 0.8;

const ITEMS: Record<CostItem['item'], [label: string, amount: (value: number) => string]> = {
  rowsWritten: ['Rows written', compact],
  rowsRead: ['Rows read', compact],
  gigabyteSeconds: ['Object duration', (value) => `${compact(value)} GB-s`],
  billedRequests: ['Object requests', compact],
  workerRequests: ['Worker requests', compact],
  workerCpuMs: ['Worker CPU time', (value) => `${compact(value / 1000)} s`],
  logGigabytes: ['Logs', (value) => bytes(value * 1e9)],
  storedGigabytes: ['Stored data', (value) => bytes(value * 1e9)],
};

/** The quota applies to each database, and the leader's decides. */
function ShardStorage({ group: { shard, replicas }, cluster }: { group: RaftGroupView; cluster: string }): VNode {
  const known = replicas.filter(({ databaseBytes }) => databaseBytes !== undefined);
  const replica = known.find(({ role }) => role === 'leader') ?? known[0];
  if (replica === undefined) return <p class="note">No replica of {shard} has responded.</p>;
  const { databaseBytes: used = 0, quotaBytes: quota = 0 } = replica;
  const share = quota > 0 ? used / quota : 0;
  return (
    <>
      <p class="figure">
        {bytes(used)}{' '}
        <small>
          of {bytes(quota)} in {shard}
        </small>
        <small class="end">{share < 0.01 ? '< 1' : Math.floor(share * 100)}%</small>
      </p>
      <Meter
        label={`Storage of ${shard}`}
        value={used}
        max={quota}
        tone={share >= 1 ? 'bad' : share >= NEARLY_FULL ? 'warn' : 'info'}
      />
      {share >= NEARLY_FULL && (
        <>
          <p class="note">At the quota, writes that add data fail. Delete objects, or have the operator raise it:</p>
          <Command text={commandLine('gunwale', 'cluster', 'update', cluster, '--storage-limit', 'SIZE')} />
        </>
      )}
    </>
  );
}

export function Storage({ cluster, groups }: { cluster: string; groups: RaftGroupView[] }): VNode {
  return (
    <section class="card" aria-label="Storage">
      <h2>Storage</h2>
      {groups.map((group) => (
        <ShardStorage key={group.shard} group={group} cluster={cluster} />
      ))}
    </section>
  );
}

export function Cost({ cost, countedMs }: { cost: CostEstimate; countedMs: number }): VNode {
  const { usage, items, dollars: total, firstDollars } = cost;
  return (
    <section class="card" aria-label="Estimated cost">
      <h2>Estimated cost</h2>
      <p class="figure">
        {dollars(total)} <small>a month on Cloudflare</small>
      </p>
      <table class="plain" aria-label="Cost by item">
        <tbody>
          {items.map(({ item, amount, dollars: price }) => (
            <tr key={item}>
              <th scope="row">{ITEMS[item][0]}</th>
              <td class="number muted">{ITEMS[item][1](amount)}</td>
              <td class="number">{dollars(price)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      <p class="note">
        Modelled at the rate of the last {span(usage.seconds * 1000)}: {plural(usage.requests, 'request')} and{' '}
        {plural(usage.writes, 'write')}. As an account's only cluster, with the plan's fee and allowances:{' '}
        {dollars(firstDollars)}.
        {countedMs < 600_000 && ' Counting began minutes ago, so setting the cluster up weighs heavily.'}
      </p>
    </section>
  );
}

import { type Family, snapshotOf, textOf } from '../../src/apiserver/metrics/prometheus.ts';

export function renderFamilies(families: readonly Family[], totals?: Parameters<typeof snapshotOf>[1]): string {
  return [...textOf(snapshotOf(families, totals))].join('');
}

/** What the label index holds for a record, and which lookups serve a selector. Lookups may return extra keys. */
import type { RecordMeta, Selector } from '../../src/protocol/storage/keyspace.ts';

/** `terms` holds the terms that the Worker put on a record, `labels` those of {@link labelTermsOf}. */
export interface Lookup {
  index: 'terms' | 'labels';
  term: string;
}

const NODE_FIELD = 'spec.nodeName';
const PODS = '/registry/pods/';
/** A record with more labels gets one term, which every lookup by label includes. */
const MAX_LABELS = 256;
const ANY_LABEL = '*';
/** Lookups for one list. Further requirements only filter. */
const MAX_LOOKUPS = 512;

const labelTerm = (key: string, value: string): string => `${key}=${value}`;
const nodeTerm = (node: string): string => `node:${node}`;
const inLabels = (term: string): Lookup => ({ index: 'labels', term });

/** A record's labels, and its node unless the Worker's terms have it. Only pods are indexed by the absence of a node. */
export function labelTermsOf(key: string, meta: RecordMeta): string[] {
  const labels = Object.entries(meta.labels);
  const terms = labels.length > MAX_LABELS ? [ANY_LABEL] : labels.map(([name, value]) => labelTerm(name, value));
  const node = meta.fields[NODE_FIELD] ?? '';
  if ((node !== '' || key.startsWith(PODS)) && !meta.terms.includes(nodeTerm(node))) terms.push(nodeTerm(node));
  return terms;
}

/** One group for each indexed equality. A matching record is found by at least one lookup of every group. */
export function lookupsOf(prefix: string, { labels, fields }: Selector): Lookup[][] {
  const groups: Lookup[][] = [];
  for (const field of fields) {
    if (field.op !== 'in' || field.key !== NODE_FIELD) continue;
    if (field.values.includes('') && !prefix.startsWith(PODS)) continue;
    groups.push(field.values.map(nodeTerm).flatMap((term): Lookup[] => [{ index: 'terms', term }, inLabels(term)]));
  }
  for (const label of labels) {
    if (label.op !== 'in') continue;
    groups.push([ANY_LABEL, ...label.values.map((value) => labelTerm(label.key, value))].map(inLabels));
  }
  let total = 0;
  return groups
    .sort((a, b) => a.length - b.length)
    .filter((group) => {
      total += group.length;
      return total <= MAX_LOOKUPS;
    });
}

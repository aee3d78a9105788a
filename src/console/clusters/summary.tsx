/** What a Cluster object says, without a request to the cluster itself. */

import type { VNode } from 'preact';
import { type ClusterObject, OWNER_ANNOTATION, versionOf } from '../../apiserver/tenants/cluster-resource.ts';
import { failingOf, failureOf, phaseOf } from '../../apiserver/tenants/conditions.ts';
import { sum } from '../../util/counts.ts';
import { Age, Badge, Expiry, type Tone } from '../components/values.tsx';
import { REGIONS } from '../format.ts';

const TONES: Record<string, Tone> = { Ready: 'good', Deleting: 'warn' };

export const ownerOf = ({ metadata }: ClusterObject): string => metadata.annotations?.[OWNER_ANNOTATION] ?? '';

export const placementOf = ({ spec, status }: ClusterObject): ClusterObject['spec'] => status?.placement ?? spec;

export function Phase({ cluster }: { cluster: ClusterObject }): VNode {
  const phase = phaseOf(cluster);
  const failing = failingOf(cluster);
  if (failing !== undefined && phase === 'Ready')
    return (
      <Badge tone="bad">
        <span class="optional">{failing}</span>
        <span class="narrow">{sum((failing.match(/\d+/g) ?? []).map(Number))} failing</span>
      </Badge>
    );
  return <Badge tone={failureOf(cluster) ? 'bad' : (TONES[phase] ?? 'info')}>{phase}</Badge>;
}

export function Locations({ cluster }: { cluster: ClusterObject }): VNode {
  const { replicas, locations = [] } = placementOf(cluster);
  return (
    <span class="chips">
      {[...new Set(locations.slice(0, replicas))].map((location) => (
        <abbr key={location} class="chip" title={REGIONS[location]}>
          {location}
        </abbr>
      ))}
    </span>
  );
}

export function Facts({ cluster }: { cluster: ClusterObject }): VNode {
  const { metadata, spec, status } = cluster;
  const facts: [string, VNode | string | undefined][] = [
    ['Kubernetes', versionOf(cluster)],
    ['Age', <Age key="age" time={metadata.creationTimestamp} />],
    ['Expires', <Expiry key="expiry" time={status?.expiresAt} />],
    ['Deletion protection', spec.deletionProtection ? 'On' : undefined],
    ['Replicas', String(placementOf(cluster).replicas ?? '')],
    ['Jurisdiction', spec.jurisdiction],
    ['Cloned from', spec.from],
    ['Owner', ownerOf(cluster)],
    ['API', status?.url],
  ];
  return (
    <dl class="facts">
      {facts.map(
        ([name, value]) =>
          value && (
            <div key={name} class={['Replicas', 'Owner', 'API'].includes(name) ? 'optional' : undefined}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ),
      )}
    </dl>
  );
}

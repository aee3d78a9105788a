/**
 * The host names of Ingresses, HTTPRoutes and Gateways: `NAME-HASH-CLUSTER.DOMAIN`. They follow from the cluster's uid, so nothing stores them and no
 * other cluster can have them. Users bookmark them, so the scheme never changes.
 */
import { createHash } from 'node:crypto';
import type { KubeObject } from '../../machinery/api/object.ts';
import { isGeneratedHost } from '../../machinery/meta/ingress.ts';
import { traitsOf } from '../../protocol/cluster-traits.ts';
import { JURISDICTIONS, tenantUidOf, tenantUidParts } from '../../protocol/groups/placement.ts';
import { trimRight } from '../../util/go-strings.ts';
import type { Config } from './index.ts';

const NAME_LENGTH = 24;
/** The hash begins with the namespace's, which tells where to look for the Ingress. */
const NAMESPACE_LENGTH = 4;
const RULE_LENGTH = 8;
const CLUSTER_LENGTH = 25;
/** The UUID's version digit is always 4, so its place holds the jurisdiction. */
const UUID = /^(.{8})(.{4})(.)(.{3})(.{4})(.{12})$/;
const VERSION_AT = 12;

export const DEFAULT_CLUSTER_ID = 'default';

const base36 = (hex: string, length: number): string =>
  BigInt(`0x${hex}`).toString(36).padStart(length, '0').slice(-length);

const hashOf = (length: number, ...values: string[]): string =>
  base36(createHash('sha256').update(JSON.stringify(values)).digest('hex'), length);

function clusterIdOf(uid: string): string {
  if (!traitsOf(uid).inDirectory) return DEFAULT_CLUSTER_ID;
  const { objectUid, jurisdiction } = tenantUidParts(uid);
  const hex = objectUid.replaceAll('-', '');
  const place = jurisdiction === undefined ? 0 : 1 + JURISDICTIONS.indexOf(jurisdiction);
  return base36(`${hex.slice(0, VERSION_AT)}${place}${hex.slice(VERSION_AT + 1)}`, CLUSTER_LENGTH);
}

/** The uid of the created cluster that a label names, if it can have one. */
export function tenantOfLabel(label: string): string | undefined {
  const id = clusterIdIn(label) ?? '';
  const number = [...id].reduce((sum, digit) => sum * 36n + BigInt(Number.parseInt(digit, 36)), 0n);
  const [, first, second, place, third, ...rest] = UUID.exec(number.toString(16).padStart(32, '0')) ?? [];
  if (id.length !== CLUSTER_LENGTH || !(Number(place) <= JURISDICTIONS.length)) return undefined;
  return tenantUidOf([first, second, `4${third}`, ...rest].join('-'), JURISDICTIONS[Number(place) - 1]);
}

/** Undefined unless the label has the generated form. */
export const clusterIdIn = (label: string): string | undefined =>
  !label.includes('.') && isGeneratedHost(`${label}.domain`) ? label.split('-').at(-1) : undefined;

export const namespaceHashIn = (label: string): string => label.split('-').at(-2)!.slice(0, NAMESPACE_LENGTH);

export const namespaceHashOf = (uid: string, namespace: string): string => hashOf(NAMESPACE_LENGTH, uid, namespace);

/** `host`: of a rule, or empty. Two hyphens in a row could make the label invalid Punycode. */
export function labelOf(uid: string, object: KubeObject, host: string): string {
  const { namespace = '', name = '' } = object.metadata;
  const kind = object.kind === 'HTTPRoute' || object.kind === 'Gateway' ? [object.kind] : [];
  const readable = trimRight(name.replace(/[.-]+/g, '-').slice(0, NAME_LENGTH), '-');
  const hash = namespaceHashOf(uid, namespace) + hashOf(RULE_LENGTH, uid, namespace, name, host, ...kind);
  return `${readable}-${hash}-${clusterIdOf(uid)}`;
}

/** As {@link labelOf}, but a rule whose host is a name that was generated for this Ingress keeps it. */
export function servedLabelOf(uid: string, ingress: KubeObject, host: string): string {
  const [derived, [given = '']] = [labelOf(uid, ingress, host), host.split('.')];
  const end = derived.lastIndexOf('-');
  // The rule's part of the hash came from a host that is no longer known.
  const withoutRule = (label: string): string => label.slice(0, end - RULE_LENGTH) + label.slice(end);
  return isGeneratedHost(host) && withoutRule(given) === withoutRule(derived) ? given : derived;
}

/** `DOMAIN[:PORT]`. Undefined unless the cluster serves Ingresses. `system` runs no workloads. */
export const servedDomain = ({ ingress, offline, ingressDomain, tenant }: Config): string | undefined =>
  ingress === 'off' || offline || tenant.name === 'system' ? undefined : ingressDomain;

export function whyNotServed(config: Config): string | undefined {
  if (servedDomain(config) !== undefined) return undefined;
  if (config.ingress === 'off') return 'ingress is off in this cluster: give it --ingress private';
  return config.offline
    ? 'the cluster is offline'
    : 'the deployment has no ingress domain: see "gunwale deploy --ingress-domain"';
}

/** Enforces a cluster's egress policy on the address that a socket connects to, so a changed DNS record cannot evade it. */
import { lookup } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import { networkInterfaces } from 'node:os';
import {
  allowsAddress,
  allowsName,
  type Destination,
  denialOf,
  type EgressPolicy,
} from '../apiserver/outbound/destinations.ts';

/** This machine and its subnets are the operator's, even where their addresses are public. */
const ownNetworks = (): string[] =>
  Object.values(networkInterfaces()).flatMap((addresses = []) => addresses.flatMap(({ cidr }) => cidr ?? []));

/** Options for a connection to the destination. Throws for an address that is denied. */
export function guardedConnection(policy: EgressPolicy, destination: Destination): { lookup?: LookupFunction } {
  if (isIP(destination.host) === 0)
    return allowsName(policy, destination) ? {} : { lookup: guardedLookup(policy, destination) };
  if (!allowsAddress(policy, destination, ownNetworks())) throw new Error(denialOf(destination));
  return {};
}

/** An unknown name fails like a private one, so that a tenant cannot probe the operator's DNS. */
function guardedLookup(policy: EgressPolicy, destination: Destination): LookupFunction {
  return (name, options, done) => {
    const own = ownNetworks();
    lookup(name, { ...options, all: true }, (error, found) => {
      const allowed = error
        ? []
        : found.filter(({ address }) => allowsAddress(policy, { ...destination, host: address }, own));
      const [first] = allowed;
      if (first === undefined) done(new Error(denialOf(destination)), []);
      else if (options.all) done(null, allowed);
      else done(null, first.address, first.family);
    });
  };
}

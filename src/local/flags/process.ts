import { CLUSTER_NAME } from '../../apiserver/tenants/cluster-resource.ts';
import { unshardable } from '../../keyspace/shared/shards.ts';
import { parseBool } from '../../util/go-strings.ts';
import { withSuggestion } from '../suggest.ts';
import { alias, flagGroup } from './group.ts';
import { bool, checked, integer, list, oneOf, orEmpty, path, reject, string, type ValueType } from './values.ts';

const port = integer(0, 65535);

const clusterName = checked(string('NAME'), (name) =>
  name === 'system'
    ? '"system" manages the others and cannot be suspended'
    : !CLUSTER_NAME.test(name) && 'is not a cluster name',
);

const version: ValueType<boolean | 'raw'> = {
  placeholder: 'true|raw',
  bare: 'true',
  read: (text) =>
    text === 'raw'
      ? text
      : (parseBool(text) ?? reject('must be true, false or raw; to choose a release, use --kubernetes-version')),
};

export const processFlags = flagGroup({
  port: { type: port, default: '6443', help: 'port to serve on; 0 picks a free one' },
  'secure-port': alias(port, 'port'),
  'bind-address': { type: orEmpty(string('ADDRESS')), default: '127.0.0.1', help: 'address to serve on' },
  data: { type: path('DIR'), default: '.gunwale', help: 'data folder' },
  replicas: { type: oneOf(1, 3, 5), default: '3', help: 'Raft replicas of a new data folder' },
  processes: {
    type: integer(1, 5),
    default: '1',
    help: '1: everything in one workerd; 2: API and replicas apart; the number of replicas: each replica apart',
  },
  shard: {
    type: list(
      checked(
        string('RESOURCE'),
        (name) =>
          unshardable(name) && withSuggestion(`is not supported: ${unshardable(name)}`, name, ['events', 'leases']),
      ),
    ),
    help: 'give each of these resources its own Raft group in a new data folder: events, leases',
  },
  shards: {
    type: oneOf(1, 2),
    default: '1',
    help: 'shards of a new data folder; 2 gives events and leases one together',
  },
  'isolate-clusters': { type: bool, default: 'false', help: "run each cluster's API server in an isolate of its own" },
  inspect: { type: integer(1, 65535), help: "port of the API process's debugger on 127.0.0.1, for profiles" },
  suspend: {
    type: list(clusterName),
    help: 'suspend these clusters before anything of them runs; "gunwale cluster resume" ends that',
  },
  'dry-run': {
    type: bool,
    default: 'false',
    help: 'check the flags, and the upgrade or rollback that --kubernetes-version asks for, and exit',
  },
  version: { type: version, help: 'print the Kubernetes version and exit' },
});

import type { Guard } from '../guards.ts';

const VOLUMES = 'test/unit/cli/host/volumes.guards.test.ts';
const SETTINGS = 'test/unit/cli/host/settings.guards.test.ts';
const RELAY = 'test/unit/cli/host/relay.guards.test.ts';
const SHUTDOWN = 'test/unit/cli/container-node/shutdown.guards.test.ts';
const ADDONS = 'test/unit/management/nodes/addons.guards.test.ts';

export const guards: Guard[] = [
  {
    guard: 'a missing volume stops its node',
    file: 'src/cli/host/containers.ts',
    find: 'await requireVolume(engine, record, volume);',
    replace: '',
    test: `${VOLUMES} > a node whose volume is missing starts only when it is told to start empty`,
  },
  {
    guard: 'a volume in use is noted',
    file: 'src/cli/host/containers.ts',
    find: 'record.setVolumes([...record.volumes, volume])',
    replace: 'void 0',
    test: `${VOLUMES} > a node's volume is noted once it has been Ready`,
  },
  {
    guard: "a host removes no other host's volumes",
    file: 'src/cli/host/volumes.ts',
    find: 'name.startsWith(prefixOf(id))',
    replace: 'true',
    test: `${VOLUMES} > a host removes only its own volumes whose clusters are gone`,
  },
  {
    guard: "a moved folder waits for the user's choice",
    file: 'src/cli/host/identity.ts',
    find: 'names.size === 0',
    replace: 'true',
    test: `${VOLUMES} > a folder from another file system waits for --node-volumes=adopt`,
  },
  {
    guard: 'two folders never share volumes',
    file: 'src/cli/host/identity.ts',
    find: 'if (isStillThere(owner))',
    replace: 'if (false)',
    test: `${VOLUMES} > a copy gets its own volumes, and can adopt those of its original only once that is gone`,
  },
  {
    guard: 'another engine does not replace the volumes',
    file: 'src/cli/host/identity.ts',
    find: 'isOther && this.volumes.length > 0',
    replace: 'false',
    test: `${VOLUMES} > another engine is used only when it is told to start empty`,
  },
  {
    guard: 'only certificates reach a node',
    file: 'src/local/flags/node-settings.ts',
    find: 'paths.flatMap(certificatesIn)',
    replace: "paths.map((path) => certificatesIn(path) && readGiven('CA file', path))",
    test: `${SETTINGS} > a CA's key does not reach the nodes`,
  },
  {
    guard: "a flag's error hides a URL's password",
    file: 'src/local/flags/parse.ts',
    find: 'type.isSensitive',
    replace: 'false',
    test: `${SETTINGS} > a registry's password is refused, and not repeated`,
  },
  {
    guard: 'a missing folder is not created by the engine',
    file: 'src/cli/host/node-settings.ts',
    find: 'requireMountSource(mount);',
    replace: ';',
    test: `${SETTINGS} > a folder that has gone since is not created again`,
  },
  {
    guard: 'a node cannot choose what its host dials',
    file: 'src/cli/host/host-relay.ts',
    find: ': server;',
    replace: ': { ...server, ...request };',
    test: `${RELAY} > a node reaches only the endpoints that its host has chosen`,
  },
  {
    guard: 'a shared host opens no port',
    file: 'src/cli/host/host-relay.ts',
    find: 'forwards = [], loadBalancers }',
    replace: "forwards = [], loadBalancers = { clusterUid: '', warn() {} } }",
    test: `${RELAY} > a shared host opens no port`,
  },
  {
    guard: 'load balancers stay on loopback',
    file: 'src/cli/host/listeners.ts',
    find: 'v.check(isLoopbackIPv4)',
    replace: 'v.check(() => true)',
    test: `${RELAY} > a host listens only on loopback`,
  },
  {
    guard: "a cluster's listeners are bounded",
    file: 'src/cli/host/listeners.ts',
    find: '> MAX_LISTENERS',
    replace: '> Infinity',
    test: `${RELAY} > a cluster's ports are bounded`,
  },
  {
    guard: 'a stop has a limit',
    file: 'src/cli/container-node/shutdown.ts',
    find: 'Math.min(this.#graceSeconds, options.limitSeconds)',
    replace: 'this.#graceSeconds',
    test: `${SHUTDOWN} > a pod gets its grace period, up to the limit`,
  },
  {
    guard: 'a stop completes no Job',
    file: 'src/cli/container-node/shutdown.ts',
    find: "this.#spec.restartPolicy === 'Always'",
    replace: 'true',
    test: `${SHUTDOWN} > a pod with the policy Never does not succeed by being stopped`,
  },
  {
    guard: "a node's load balancer address is on loopback",
    file: 'src/apiserver/admission/node-restriction/container-nodes.ts',
    find: 'hasOnlyHostAddresses(object!)',
    replace: 'true',
    test: `${ADDONS} > a node gives a Service only a loopback address, which kube-proxy ignores`,
  },
  {
    guard: "a node changes only a Service's address",
    file: 'src/apiserver/admission/node-restriction/container-nodes.ts',
    find: 'deepEqual(rest(object!), rest(old!))',
    replace: 'true',
    test: `${ADDONS} > a node changes nothing else of a Service`,
  },
  {
    guard: 'a node takes over no Service',
    file: 'src/apiserver/admission/node-restriction/container-nodes.ts',
    find: 'isServedByNodes(old!)',
    replace: 'true',
    test: `${ADDONS} > a node leaves another controller's Services alone`,
  },
  {
    guard: 'an unenforced policy gets a warning',
    file: 'src/apiserver/registry/warnings/network-policies.ts',
    find: "enforcement === 'enforced'",
    replace: 'true',
    test: `${ADDONS} > writing a NetworkPolicy warns unless the nodes enforce it`,
  },
  {
    guard: "a stop's hook completes no Job",
    file: 'src/cli/container-node/shutdown.ts',
    find: 'await this.#withoutSuccess(id, stop)',
    replace: 'await this.#runHook(id, name); await this.#withoutSuccess(id, stop)',
    test: `${SHUTDOWN} > a Job does not succeed by a hook that ends its container`,
  },
  {
    guard: "a killed launcher does not cut the pods' stop short",
    file: 'src/local/commands/start.ts',
    find: 'const signal of STOP_SIGNALS',
    replace: "const signal of [...STOP_SIGNALS, 'disconnect']",
    test: "test/unit/local/stop.guards.test.ts > the launcher's death during a stop is no second Ctrl-C",
  },
  {
    guard: 'no node starts after its host was told to stop',
    file: 'src/cli/host/reconciler.ts',
    find: 'this.#nodes.values()) stop.abort();',
    replace: 'this.#nodes.values()) void stop;',
    test: 'test/unit/cli/host/reconciler.test.ts > a stop reaches the nodes while the host waits for its engine',
  },
];

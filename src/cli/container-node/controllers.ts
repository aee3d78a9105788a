/** The watches of a node, and the work that follows from each. */
import { isIPv4 } from 'node:net';
import { UsageError } from '../../local/usage.ts';
import { at, objects, text, texts } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import {
  CONTAINER_NODE_LABEL,
  containerNodeName,
  type Enforcement,
  whyUnenforced,
} from '../../machinery/meta/container-nodes.ts';
import type { Stream } from '../../protocol/wire/multiplexer.ts';
import type { Client } from '../shared/client.ts';
import { podRangeClash } from './address-clashes.ts';
import { until, warn } from './daemons.ts';
import { Warnings } from './events.ts';
import { Follower, serialized } from './follow.ts';
import { warnOfLostPaths } from './host-paths.ts';
import { LoadBalancers } from './load-balancers.ts';
import { PolicyEnforcer, publishEnforcement } from './network-policies.ts';
import type { NodeConfiguration, NodeRequest } from './protocol.ts';
import { Provisioner } from './provisioner.ts';
import type { Relay } from './relay.ts';
import { peerRoutes, Routes } from './routes.ts';
import { nameServers } from './surroundings.ts';

const COMPONENT = 'gunwale.dev/node';
const POLICIES = '/apis/networking.k8s.io/v1/networkpolicies';

type Keep = (work: Promise<unknown>) => void;

export class NodeControllers {
  readonly #configuration: NodeConfiguration;
  readonly #client: () => Client;
  readonly #keep: Keep;
  readonly #nodes = new Follower();
  readonly #pods = new Follower();
  readonly #policies = new Follower();
  readonly #balancers: LoadBalancers;

  /** `keep` ends the node if its work fails. */
  constructor(configuration: NodeConfiguration, client: () => Client, relay: Relay<NodeRequest>, keep: Keep) {
    this.#configuration = configuration;
    this.#client = client;
    this.#keep = keep;
    this.#balancers = new LoadBalancers(configuration.name, client, relay);
  }

  /** The Node, once it has the report of this kubelet and not of the container before. */
  get own(): KubeObject | undefined {
    return this.#nodes.objects?.find(
      (node) => at(node, 'status', 'nodeInfo', 'machineID') === this.#configuration.machineId,
    );
  }

  /** As last seen. A stop needs them even if the cluster no longer responds. */
  get pods(): KubeObject[] {
    return this.#pods.objects ?? [];
  }

  get #addresses(): string[] {
    return objects(at(this.own, 'status', 'addresses')).map(({ address }) => text(address));
  }

  /** Resolves when pods may start: they must not run before the policies that isolate them. */
  async start(enforcement: Enforcement): Promise<void> {
    const { name, featureGates } = this.#configuration;
    this.#followNodes();
    this.#followVolumes();
    const isFirst = name === containerNodeName(1);
    if (featureGates === undefined) {
      if (isFirst)
        warn('the server is of release 0.4.0, so the cluster has neither load balancers nor NetworkPolicies.');
      return;
    }
    if (isFirst) this.#followServices();
    serialized('Labelling the Node', () => publishEnforcement(this.#client(), name, enforcement))();
    if (enforcement === 'enforced') await this.#followPolicies();
    else if (isFirst) this.#reportPolicies(enforcement);
  }

  /** A connection to a LoadBalancer Service. */
  visit(stream: Stream, service: string, port: number): void {
    const address = this.#addresses.find(isIPv4);
    if (address === undefined) stream.reset('the node is starting');
    else this.#balancers.visit(stream, service, port, address, Boolean(this.#policies.objects?.length));
  }

  /** A kubelet registers only once, so the node starts again if its Node is deleted or replaced by a restore. */
  #followNodes(): void {
    const routes = new Routes();
    const route = serialized('Routing', () => routes.apply(peerRoutes(this.#nodes.objects!, this.#configuration.name)));
    const servers = nameServers();
    let wasRegistered = false;
    let clash: string | undefined;
    const onChange = (): void => {
      if (wasRegistered && this.own === undefined)
        this.#keep(Promise.reject(new UsageError('its Node was deleted or replaced')));
      wasRegistered ||= this.own !== undefined;
      route();
      if (clash !== undefined) return;
      const ranges = this.#nodes.objects!.flatMap((node) => texts(at(node, 'spec', 'podCIDRs')));
      clash = podRangeClash(ranges, [...this.#addresses, ...servers]);
      if (clash !== undefined) warn(clash);
    };
    this.#keep(this.#nodes.run(this.#client, '/api/v1/nodes', onChange, { labelSelector: CONTAINER_NODE_LABEL }));
  }

  #followVolumes(): void {
    const [{ name }, claims, volumes] = [this.#configuration, new Follower(), new Follower()];
    const provisioner = new Provisioner(name, this.#client);
    const provision = serialized('Provisioning', async () => {
      if (claims.objects && volumes.objects) await provisioner.sync(claims.objects, volumes.objects);
    });
    const warnings = new Warnings(this.#client, COMPONENT, name);
    const check = serialized('Checking host paths', () => warnOfLostPaths(warnings, this.pods, volumes.objects ?? []));
    this.#keep(claims.run(this.#client, '/api/v1/persistentvolumeclaims', provision));
    this.#keep(volumes.run(this.#client, '/api/v1/persistentvolumes', provision));
    this.#keep(this.#pods.run(this.#client, '/api/v1/pods', check, { fieldSelector: `spec.nodeName=${name}` }));
  }

  #followServices(): void {
    const services = new Follower();
    const sync = serialized('Load balancing', () => this.#balancers.sync(services.objects!));
    this.#keep(services.run(this.#client, '/api/v1/services', sync, { fieldSelector: 'spec.type=LoadBalancer' }));
  }

  /** A policy that was written before the node started has got no warning. */
  #reportPolicies(enforcement: Enforcement): void {
    const [policies, warnings] = [new Follower(), new Warnings(this.#client, COMPONENT, this.#configuration.name)];
    const because = `not enforced, because ${whyUnenforced(enforcement)}`;
    let hasWarned = false;
    const report = serialized('Reporting on NetworkPolicies', async () => {
      const objects = policies.objects!;
      if (objects.length > 0 && !hasWarned) warn(`the cluster's NetworkPolicies are ${because}.`);
      hasWarned ||= objects.length > 0;
      warnings.keepOnly(objects);
      for (const policy of objects) await warnings.record('NetworkPolicy', policy, 'NotEnforced', `It is ${because}`);
    });
    this.#keep(policies.run(this.#client, POLICIES, report));
  }

  async #followPolicies(): Promise<void> {
    const enforcer = new PolicyEnforcer(this.#configuration.name, this.#client, this.#keep);
    let isEnforced = false;
    const sync = serialized('Enforcing NetworkPolicies', async () => {
      await enforcer.sync(this.#policies.objects!);
      isEnforced = true;
    });
    this.#keep(this.#policies.run(this.#client, POLICIES, sync));
    await until(() => (isEnforced ? undefined : 'the NetworkPolicies are not enforced yet'));
  }
}

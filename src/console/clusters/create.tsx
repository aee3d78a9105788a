import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import {
  CLUSTER_NAME,
  CLUSTERS_PATH,
  type ClusterObject,
  TENANCY_VERSION,
  versionOf,
} from '../../apiserver/tenants/cluster-resource.ts';
import { DEFAULT_RELEASE, RELEASES } from '../../machinery/api/releases.ts';
import type { Location } from '../../protocol/groups/placement.ts';
import { daysAsHours } from '../../util/days.ts';
import type { Access } from '../access.ts';
import { NAME_RULE } from '../api/client.ts';
import { commandLine, flag } from '../components/command.tsx';
import { Dialog } from '../components/dialog.tsx';
import { Check, Field } from '../components/form.tsx';
import { notify } from '../components/toast.tsx';
import { REGIONS } from '../format.ts';
import { href } from '../route.ts';

const REPLICAS: [string, string][] = [
  ['', "The deployment's default"],
  ['1', '1'],
  ['3', '3: survives the loss of one'],
  ['5', '5: survives the loss of two'],
];

const INGRESS: [string, string][] = [
  ['private', 'Private: visitors need a link'],
  ['public', 'Public: open to everyone'],
];

/** With a `cluster`, the new one is its clone. */
export function CreateDialog({ access, cluster }: { access: Access; cluster?: ClusterObject }): VNode {
  const from = cluster?.metadata.name;
  const [nameText, setName] = useState('');
  const inherited = (cluster && versionOf(cluster)) ?? DEFAULT_RELEASE;
  const [release, setRelease] = useState<string>(inherited);
  const version = release === inherited ? undefined : release;
  const [ttlText, setTtl] = useState('');
  const [replicas, setReplicas] = useState('');
  const [locations, setLocations] = useState<Location[]>([]);
  const [simulated, setSimulated] = useState(false);
  const [ingress, setIngress] = useState('');
  const [gatewayApi, setGatewayApi] = useState(false);
  const [name, ttl] = [nameText.trim(), ttlText.trim()];
  const submit = async (): Promise<void> => {
    if (!CLUSTER_NAME.test(name)) throw new Error(NAME_RULE);
    const settings = {
      simulatedNodes: simulated ? 3 : undefined,
      ingress: ingress || undefined,
      gatewayApi: gatewayApi || undefined,
    };
    const spec = {
      from,
      version,
      ttl: daysAsHours(ttl) || undefined,
      replicas: Number(replicas) || undefined,
      locations: locations.length > 0 ? locations : undefined,
      settings: simulated || ingress || gatewayApi ? settings : undefined,
    };
    const body = { apiVersion: TENANCY_VERSION, kind: 'Cluster', metadata: { name }, spec };
    await access.own.json(CLUSTERS_PATH, { method: 'POST', query: { fieldValidation: 'Strict' }, body });
    notify(`Creating cluster ${name}.`);
    location.hash = href(['clusters', name]);
  };
  const command = commandLine(
    ...['gunwale', 'cluster', 'create', name || 'NAME'],
    ...flag('--from', from),
    ...flag('--kubernetes-version', version),
    ...flag('--ttl', ttl),
    ...flag('--replicas', replicas),
    ...flag('--locations', locations.join()),
    ...flag('--simulated-nodes', simulated ? '3' : ''),
    ...flag('--ingress', ingress),
    ...(gatewayApi ? ['--gateway-api'] : []),
  );
  const toggle = (region: Location, chosen: boolean): void =>
    setLocations(chosen ? [...locations, region] : locations.filter((other) => other !== region));
  return (
    <Dialog
      title={from ? `Clone ${from}` : 'Create a cluster'}
      action={from ? 'Clone' : 'Create'}
      command={command}
      onSubmit={submit}
    >
      {from && <p>The new cluster gets a copy of every object, and keys and credentials of its own.</p>}
      <div class="columns">
        <Field
          label="Name"
          value={nameText}
          onChange={setName}
          required
          hint="Lowercase letters, digits and hyphens."
        />
        <Field
          label="Kubernetes version"
          value={release}
          onChange={setRelease}
          options={RELEASES.map((one) => [one, one])}
        />
      </div>
      <div class="columns">
        <Field
          label="Time to live"
          value={ttlText}
          onChange={setTtl}
          placeholder="No expiry"
          hint="Such as 90m or 2d."
        />
        <Field label="Replicas" value={replicas} onChange={setReplicas} options={REPLICAS} />
      </div>
      <details>
        <summary>Locations: {locations.join(', ') || "the deployment's default"}</summary>
        <fieldset class="columns">
          <legend>The leader runs in the one that you choose first.</legend>
          {(Object.entries(REGIONS) as [Location, string][]).map(([region, label]) => (
            <Check
              key={region}
              label={label}
              checked={locations.includes(region)}
              onChange={(chosen) => toggle(region, chosen)}
            />
          ))}
        </fieldset>
      </details>
      <Field
        label="Ingresses"
        value={ingress}
        onChange={setIngress}
        options={[['', from ? `As in ${from}` : 'Not served'], ...INGRESS]}
      />
      <Check label="Create the CRDs for HTTPRoutes" checked={gatewayApi} onChange={setGatewayApi} />
      <Check label="Roll workloads out on three simulated nodes" checked={simulated} onChange={setSimulated} />
    </Dialog>
  );
}

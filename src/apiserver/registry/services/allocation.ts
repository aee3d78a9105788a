import { recordsOf } from '../../../keyspace/shared/pages.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { builtins } from '../../../machinery/api/resource.ts';
import { formatTime } from '../../../machinery/api/time.ts';
import { encodeStored } from '../../../machinery/codec/stored.ts';
import { invalid, type StatusError } from '../../../machinery/status/status.ts';
import { validateCreate } from '../../../machinery/validation/index.ts';
import type { Condition, Operation } from '../../../protocol/storage/keyspace.ts';
import { jsonBytes } from '../../../util/json-bytes.ts';
import { normalizeAddress } from '../../config/fields/network.ts';
import { ALLOCATOR_LABEL } from '../../resources/controlled.ts';
import { keyOf, NODE_PORT_PREFIX, portKey } from '../../resources/keys.ts';
import { recordMeta } from '../../resources/meta.ts';
import { readConfirmed, type Scope } from '../../resources/scope.ts';
import { familyOf } from './ranges.ts';

const addresses = builtins.get('networking.k8s.io/v1')!.get('ipaddresses')!;

/** Where the IPAddress of a cluster address is stored. */
export const addressKey = (address: string): string => keyOf(addresses, '', normalizeAddress(address));

export function portRecord(port: number, namespace: string, name: string): Operation {
  const value = jsonBytes({ namespace, name });
  const tag = { storageVersion: '', schema: 0, typeMetaEnd: 1, resourceVersionAt: 1 };
  return { type: 'put', key: portKey(port), value, meta: { labels: {}, fields: {}, terms: [], tag } };
}

/** What one write takes and gives back, gathered while its fields are filled in. */
export class Allocation {
  readonly #scope: Scope;
  readonly #service: KubeObject;
  readonly #conditions: Condition[] = [];
  readonly #refusals: (StatusError | undefined)[] = [];
  readonly #operations: Operation[] = [];

  constructor(scope: Scope, service: KubeObject) {
    this.#scope = scope;
    this.#service = service;
  }

  /** Nothing of it will commit: upstream answers with stand-ins then. */
  get dryRun(): boolean {
    return this.#scope.options.dryRun;
  }

  #take(key: string, put: Operation, refusal: StatusError | undefined): void {
    this.#conditions.push({ type: 'absent', key });
    this.#refusals.push(refusal);
    this.#operations.push(put);
  }

  releaseAddress(address: string): void {
    this.#operations.push({ type: 'delete', key: addressKey(address) });
  }

  releasePort(port: number): void {
    this.#operations.push({ type: 'delete', key: portKey(port) });
  }

  /** Throws what `refuse` makes of the reason where no IPAddress can say whose the address is: the name is no name. */
  takeAddress(address: string, refuse: (why: string) => StatusError, refusal: StatusError | undefined): void {
    const { ctx, namespace } = this.#scope;
    const { name = '' } = this.#service.metadata;
    const time = formatTime(ctx.now());
    const key = addressKey(address);
    const object = addressObject(normalizeAddress(address), { namespace, name }, time);
    const faults = validateCreate(addresses, object);
    if (faults.length > 0) {
      throw refuse(invalid({ group: addresses.group, name: addresses.kind }, address, faults).message);
    }
    const { value, tag } = encodeStored(object);
    this.#take(key, { type: 'put', key, value, meta: recordMeta(addresses, object, tag) }, refusal);
  }

  takePort(port: number, refusal: StatusError | undefined): void {
    this.#take(portKey(port), portRecord(port, this.#scope.namespace, this.#service.metadata.name ?? ''), refusal);
  }

  /** Whether someone has what is stored at a key: upstream looks before anything else of the service is checked. */
  async isTaken(key: string): Promise<boolean> {
    const { ctx } = this.#scope;
    const [unconfirmed] = (await ctx.keyspace.get([key], { type: 'leader' })).records;
    return unconfirmed !== undefined && (await readConfirmed(ctx, key)) !== undefined;
  }

  async takenPorts(): Promise<Set<string>> {
    const { keyspace, request } = this.#scope.ctx;
    const query = {
      prefix: NODE_PORT_PREFIX,
      limit: 0,
      keysOnly: true,
      consistency: { type: 'leader' },
    } as const;
    const records = recordsOf(keyspace, query, { signal: request.signal });
    return new Set(await Array.fromAsync(records, ({ key }) => key.slice(NODE_PORT_PREFIX.length)));
  }

  companions() {
    const refused = (failed: Condition) => this.#refusals[this.#conditions.indexOf(failed)];
    return { conditions: this.#conditions, operations: this.#operations, refused };
  }
}

function addressObject(address: string, parent: { namespace: string; name: string }, time: string): KubeObject {
  const labels = {
    'ipaddress.kubernetes.io/ip-family': familyOf(address),
    [ALLOCATOR_LABEL.key]: ALLOCATOR_LABEL.value,
  };
  const fieldsV1 = {
    'f:metadata': {
      'f:labels': {
        '.': {},
        'f:ipaddress.kubernetes.io/ip-family': {},
        'f:ipaddress.kubernetes.io/managed-by': {},
      },
    },
    'f:spec': { 'f:parentRef': { '.': {}, 'f:name': {}, 'f:namespace': {}, 'f:resource': {} } },
  };
  return {
    kind: 'IPAddress',
    apiVersion: 'networking.k8s.io/v1',
    metadata: {
      name: address,
      uid: crypto.randomUUID(),
      creationTimestamp: time,
      labels,
      managedFields: [
        {
          manager: 'kube-apiserver',
          operation: 'Update',
          apiVersion: 'networking.k8s.io/v1',
          time,
          fieldsType: 'FieldsV1',
          fieldsV1,
        },
      ],
    },
    spec: { parentRef: { resource: 'services', namespace: parent.namespace, name: parent.name } },
  };
}

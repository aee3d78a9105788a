/** The scheduler's reads and planning over a keyspace in memory, without a server. */

import { builtinRow } from '../../../../src/apiserver/admission/lookup.ts';
import { keyOf } from '../../../../src/apiserver/resources/keys.ts';
import { ControllerClient } from '../../../../src/controllers/runtime/client.ts';
import type { RunConnection } from '../../../../src/controllers/runtime/run.ts';
import { StepMeter } from '../../../../src/controllers/runtime/step-meter.ts';
import { Store } from '../../../../src/controllers/runtime/store.ts';
import { ViewCache } from '../../../../src/controllers/runtime/view-cache.ts';
import { at, text } from '../../../../src/machinery/api/fields.ts';
import type { KubeObject } from '../../../../src/machinery/api/object.ts';
import { encodeStored } from '../../../../src/machinery/codec/stored.ts';
import type { Operation } from '../../../../src/protocol/storage/keyspace.ts';
import { MemoryBudget } from '../../../../src/util/memory-budget.ts';
import { memoryKeyspace } from '../../../support/memory-keyspace.ts';

const GROUPS = {
  pods: 'v1',
  nodes: 'v1',
  namespaces: 'v1',
  services: 'v1',
  persistentvolumes: 'v1',
  persistentvolumeclaims: 'v1',
  replicasets: 'apps/v1',
  poddisruptionbudgets: 'policy/v1',
  storageclasses: 'storage.k8s.io/v1',
} as const;

type Plural = keyof typeof GROUPS;

const keyFor = (plural: Plural, { metadata }: KubeObject): string =>
  keyOf(builtinRow(GROUPS[plural], plural), metadata.namespace ?? '', metadata.name!);

export function put(plural: Plural, object: KubeObject): Operation {
  const { value, tag } = encodeStored({ apiVersion: 'test/v1', kind: 'Thing', ...object }, 1);
  const fields = { 'spec.nodeName': text(at(object, 'spec', 'nodeName')) };
  return { type: 'put', key: keyFor(plural, object), value, meta: { labels: {}, fields, terms: [], tag } };
}

export const remove = (plural: Plural, object: KubeObject): Operation => ({
  type: 'delete',
  key: keyFor(plural, object),
});

export const newViews = (): ViewCache => new ViewCache(new MemoryBudget(48 << 20));

export class Rig {
  readonly keyspace = memoryKeyspace();
  views = newViews();

  async write(operations: Operation[]): Promise<void> {
    for (let from = 0; from < operations.length; from += 500)
      await this.keyspace.propose({ conditions: [], operations: operations.slice(from, from + 500) });
  }

  /** For one run, with a meter of its own. `charge` can stop it by throwing. */
  client(views = this.views, charge: (steps: number) => void = () => undefined): ControllerClient {
    const run = { views, store: new Store(() => this.keyspace), meter: new StepMeter(charge) };
    const connection = { now: () => new Date(), keyspace: this.keyspace, config: {}, run };
    return new ControllerClient(connection as unknown as RunConnection, async () => undefined);
  }
}

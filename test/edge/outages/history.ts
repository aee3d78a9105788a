/** Clients in every region that use ConfigMaps as registers, and record what they saw. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Location } from '../../../src/protocol/groups/placement.ts';
import { within } from '../../../src/protocol/within.ts';
import { DEFAULT_REGIONS, type FetchOptions } from '../rig/platform/index.ts';
import type { Rig } from '../rig/rig.ts';
import { CORE } from '../rig/support/api.ts';

const MAPS = `${CORE}/configmaps`;
export const REGISTERS = `${MAPS}?labelSelector=register`;
const KEYS = ['a', 'b', 'c'];
const PAUSE_MS = 500;
/** The share of writes whose client gives up early. Faults alone leave few outcomes unknown. */
const IMPATIENT = 0.05;

interface Operation {
  key: string;
  kind: 'read' | 'write' | 'swap';
  value: string;
  expected?: string | undefined;
  outcome: 'done' | 'refused' | 'unknown';
  start: number;
  end: number;
}

export interface Register {
  metadata: { name: string; resourceVersion: string };
  data: { value: string };
}

const microseconds = () => Math.round(performance.now() * 1_000);

export class History {
  readonly operations: Operation[] = [];
  /** At `resourceVersion=0`, which need not be linearizable. */
  readonly relaxedReads: Operation[] = [];
  /** When each resourceVersion was acknowledged. */
  readonly acknowledged = new Map<number, number>();
  readonly #rig: Rig;
  readonly #random: () => number;
  readonly #lastSeen = new Map<string, string>();
  #values = 0;
  #clients: Promise<void>[] = [];

  constructor(rig: Rig, random: () => number) {
    [this.#rig, this.#random] = [rig, random];
  }

  async createRegisters(): Promise<void> {
    for (const name of KEYS)
      await this.#rig.json(MAPS, {
        body: { metadata: { name, labels: { register: '' } }, data: { value: 'initial' } },
      });
  }

  start(except?: Location): void {
    this.#clients = DEFAULT_REGIONS.filter((region) => region !== except).flatMap((region) => [
      this.#repeat(() => this.#act(region)),
      this.#repeat(() => this.#read(region, `${REGISTERS}&resourceVersion=0`, this.relaxedReads), 4 * PAUSE_MS),
    ]);
  }

  async stop(): Promise<void> {
    await Promise.all(this.#clients.splice(0));
  }

  async #repeat(act: () => Promise<void>, pauseMs = PAUSE_MS): Promise<void> {
    do await sleep(this.#random() * 2 * pauseMs).then(act);
    while (this.#clients.length > 0);
  }

  #act(region: Location): Promise<void> {
    const [key, choice] = [KEYS[Math.floor(this.#random() * KEYS.length)]!, this.#random()];
    if (choice < 0.4) return this.#read(region, choice < 0.2 ? REGISTERS : `${MAPS}/${key}`, this.operations);
    return this.#write(region, key, choice < 0.7 ? this.#lastSeen.get(key) : undefined);
  }

  async #read(region: Location, path: string, record: Operation[]): Promise<void> {
    const { status, body, ...times } = await this.#send(path, { region });
    if (status !== 200) return;
    for (const { metadata, data } of (body.items ?? [body]) as Register[]) {
      record.push({ key: metadata.name, kind: 'read', value: data.value, outcome: 'done', ...times });
      this.#lastSeen.set(metadata.name, data.value);
    }
  }

  /** Any error but 504 promises that nothing was written, so a later read of that value is illegal. */
  async #write(region: Location, key: string, expected: string | undefined): Promise<void> {
    const [path, value] = ['/data/value', String(this.#values++)];
    const { status, body, ...times } = await this.#send(`${MAPS}/${key}`, {
      region,
      method: 'PATCH',
      headers: { 'content-type': 'application/json-patch+json' },
      body: [...(expected ? [{ op: 'test', path, value: expected }] : []), { op: 'replace', path, value }],
    });
    const outcome = ({ 200: 'done', 422: 'refused', 504: 'unknown' } as const)[status];
    if (outcome) this.operations.push({ key, kind: expected ? 'swap' : 'write', value, expected, outcome, ...times });
    if (outcome === 'done') this.acknowledged.set(Number(body.metadata.resourceVersion), Date.now());
  }

  async #send(path: string, options: FetchOptions) {
    const start = microseconds();
    const patienceMs = options.method && this.#random() < IMPATIENT ? 200 * this.#random() : Infinity;
    const response = await within(patienceMs, this.#rig.fetch(path, options))
      .then(async (received) => ({ status: received.status, body: JSON.parse(await received.text()) }))
      .catch(() => ({ status: 504, body: undefined }));
    return { ...response, start, end: microseconds() };
  }
}

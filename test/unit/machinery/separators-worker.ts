/** Gives texts with many separators to the code that reads them. It runs in a thread whose prototypes are not frozen. */
import { parentPort } from 'node:worker_threads';
import { restrictPodCertificate } from '../../../src/apiserver/admission/node-restriction/pod-certificates.ts';
import { encodeStored } from '../../../src/machinery/codec/stored.ts';
import { trustBundleName } from '../../../src/machinery/meta/names.ts';
import { indexCount, overlap } from '../../../src/machinery/validation/batch/indexes.ts';
import { signerErrors } from '../../../src/machinery/validation/certificates/signer-names.ts';
import { podSecurityErrors } from '../../../src/machinery/validation/pods/security.ts';
import { PLAIN_META } from '../../../src/protocol/storage/keyspace.ts';

export interface Measurement {
  result: unknown;
  /** The most pieces that one call of `split`, `replaceAll` or `join` has handled. */
  pieces: number;
  /** Of those three. */
  calls: number;
}

export type Measurements = Record<keyof typeof CASES, Measurement>;

const MANY = 20_000;
const SLASHES = '/'.repeat(MANY);
const COMMAS = `1${','.repeat(MANY)}5`;

/** Returns whether the authorizers were asked. One object stands for the node, the pod and the service account. */
async function requestAsNode(signerName: string): Promise<boolean> {
  const spec = { nodeName: 'a', serviceAccountName: 'a' };
  const { value, tag } = encodeStored({ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'a', uid: 'a' }, spec }, 1);
  const keyspace = {
    get: async () => ({ records: [{ key: '', value, meta: { ...PLAIN_META, tag }, modRevision: 1 }] }),
  };
  let isAsked = false;
  const decide = (): void => {
    isAsked = true;
  };
  const attributes = {
    ctx: { keyspace, policy: { decide }, user: { name: 'system:node:a', groups: [] } },
    operation: 'CREATE',
    resource: {},
    namespace: 'default',
    object: { spec: { ...spec, nodeUID: 'a', podUID: 'a', serviceAccountUID: 'a', podName: 'a', signerName } },
  };
  await restrictPodCertificate(attributes as never, 'a');
  return isAsked;
}

const CASES = {
  commas: (): unknown => indexCount(COMMAS, 9),
  dashes: (): unknown => indexCount('-'.repeat(MANY), 9),
  overlap: (): unknown => overlap(COMMAS, '4-6', 9),
  earlyOverlap: (): unknown => overlap(`1${',2'.repeat(MANY)}`, '1', 9),
  sysctl: (): unknown =>
    podSecurityErrors({ hostNetwork: true, securityContext: { sysctls: [{ name: `net${SLASHES}` }] } }, 'spec'),
  signer: (): unknown => signerErrors(SLASHES),
  trustBundle: (): unknown => trustBundleName(SLASHES)(`${':'.repeat(MANY)}:a`, false),
  nodeRequest: (): unknown => requestAsNode(SLASHES),
};

const [split, replaceAll, join] = [String.prototype.split, String.prototype.replaceAll, Array.prototype.join];
let counts = { pieces: 0, calls: 0 };

function counted<T>(pieces: T[]): T[] {
  counts = { pieces: Math.max(counts.pieces, pieces.length), calls: counts.calls + 1 };
  return pieces;
}

String.prototype.split = function (this: string, ...given: unknown[]): string[] {
  return counted(Reflect.apply(split, this, given));
};
String.prototype.replaceAll = function (this: string, ...given: unknown[]): string {
  counted(Reflect.apply(split, this, [given[0]]));
  return Reflect.apply(replaceAll, this, given);
};
Array.prototype.join = function (this: unknown[], separator?: string): string {
  return join.call(counted(this), separator);
};

const measurements: Record<string, Measurement> = {};
for (const [name, work] of Object.entries(CASES)) {
  counts = { pieces: 0, calls: 0 };
  const result = await work();
  measurements[name] = { result, ...counts };
}
parentPort!.postMessage(measurements);

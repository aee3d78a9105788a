/** Quotas on extended resources hold for the devices of ResourceClaims. */
import type { Guard } from '../guards.ts';

const ADMISSION = 'src/apiserver/admission/quota/claim-admission.ts';
const ALLOWANCE = 'src/apiserver/admission/quota/pod-allowance.ts';
const RECOUNT = 'src/controllers/quota-devices.ts';
const TESTS = 'test/unit/controllers/device-quota.guards.test.ts';
const SEEDED = 'test/unit/controllers/device-quota-seeded.test.ts';
const COUNTS = 'test/unit/controllers/quota-devices.test.ts';

export const guards: Guard[] = [
  {
    guard: 'admission charges the devices of a claim as extended resources',
    file: 'src/apiserver/admission/resource-quota.ts',
    find: 'evaluator === resourceClaims ? await claimEvaluator(attributes) : evaluator',
    replace: 'evaluator',
    test: `${TESTS} > of five claims with falling names in one second, example.com/gpu admits one`,
  },
  {
    guard: 'the recount adds the devices of claims',
    file: 'src/controllers/quota-usage.ts',
    find: '  addInto(usage.used, await countDevices(cluster, quota, names));\n',
    replace: '',
    test: `${COUNTS} > quotas count the devices of claims as extended resources, and those of a pod only once`,
  },
  {
    guard: "a pod's claims share one allowance, whatever their names",
    file: ADMISSION,
    find: 'other.name === claim.name ||',
    replace: 'other.name >= claim.name ||',
    test: `${TESTS} > of five claims with falling names in one second, example.com/gpu admits one`,
  },
  {
    guard: 'the seeded search finds a second allowance',
    file: ADMISSION,
    find: '    left = growth(left,',
    replace: '    growth(left,',
    test: `${SEEDED} > random concurrent writes never get more devices than the quota has`,
  },
  {
    guard: 'a claim that draws on an allowance writes the quota',
    file: 'src/apiserver/admission/quota/charge.ts',
    find: 'isDependent || ',
    replace: '',
    test: `${TESTS} > concurrent claims share one allowance`,
  },
  {
    guard: 'a claim conflicts with the recount after its pod is deleted',
    file: ADMISSION,
    find: 'dependentEntries: draws.length === 0',
    replace: 'dependentEntries: old === undefined',
    test: `${TESTS} > a claim is charged if its pod is deleted and recounted before it commits`,
  },
  {
    guard: 'a claim that leaves its pod writes the quota',
    file: ADMISSION,
    find: 'dependentEntries: draws.length === 0',
    replace: 'dependentEntries: draws[0] === undefined',
    test: `${TESTS} > two claims of one pod cannot both leave it for free`,
  },
  {
    guard: "a pod's claims are read after the quota",
    file: 'src/apiserver/admission/resource-quota.ts',
    find: '  const records = await read(attributes, keys, inTurn);\n',
    replace:
      '  if (evaluator === resourceClaims) evaluator = await claimEvaluator(attributes);\n  const records = await read(attributes, keys, inTurn);\n',
    test: `${TESTS} > a claim is decided again if another commits between its reads`,
  },
  {
    guard: 'an update that removes the marker or owner is charged',
    file: ADMISSION,
    find: 'claim === old ? leftBefore : left',
    replace: 'left',
    test: `${TESTS} > a claim is charged when it loses its marker or owner, and not when it changes otherwise`,
  },
  {
    guard: 'a pod with the same name has another allowance',
    file: ALLOWANCE,
    find: '  if (claim.podUid !== pod.uid) return false;\n',
    replace: '',
    test: `${TESTS} > a pod that has finished, is terminating or was replaced has no allowance`,
  },
  {
    guard: 'a finished pod has no allowance',
    file: ALLOWANCE,
    find: 'pods.usage(pod, now, gates)',
    replace: 'pods.usage({ ...pod, status: {} }, now, gates)',
    test: `${TESTS} > a pod that has finished, is terminating or was replaced has no allowance`,
  },
  {
    guard: 'a terminating pod has no allowance for a new claim',
    file: ADMISSION,
    find: ' || (old === undefined && isDeleting(object))',
    replace: '',
    test: `${TESTS} > a pod that has finished, is terminating or was replaced has no allowance`,
  },
  {
    guard: 'a reservation is assessed',
    file: 'src/apiserver/admission/quota/resource-claims.ts',
    find: " || (subresource === 'status' && reservesPodClaim(object, old))",
    replace: '',
    test: `${TESTS} > another pod cannot use a claim beside the owner's devices from a device plugin`,
  },
  {
    guard: 'a reservation is rejected at the limit',
    file: 'src/apiserver/admission/quota/resource-claims.ts',
    find: '  limitsStatus: true,\n',
    replace: '',
    test: `${TESTS} > another pod cannot use a claim beside the owner's devices from a device plugin`,
  },
  {
    guard: 'a claim that another pod uses is charged',
    file: ALLOWANCE,
    find: 'return !claim.isReservedForOthers;',
    replace: 'return true;',
    test: `${TESTS} > another pod cannot use a claim beside the owner's devices from a device plugin`,
  },
  {
    guard: 'a claim that is shared before the scheduler names it is charged',
    file: ALLOWANCE,
    find: '!claim.isReservedForOthers && ',
    replace: '',
    test: `${TESTS} > only the claim that the scheduler has named can be shared for free`,
  },
  {
    guard: 'a claim that is reserved after the binding is charged',
    file: ALLOWANCE,
    find: ' && !pod.isBound',
    replace: '',
    test: `${TESTS} > a claim is charged when it is reserved for its pod as one of its own claims, or after the binding`,
  },
  {
    guard: 'a claim that the pod lists is charged',
    file: ALLOWANCE,
    find: ' && !pod.otherClaims.includes(claim.name)',
    replace: '',
    test: `${TESTS} > a claim is charged when it is reserved for its pod as one of its own claims, or after the binding`,
  },
  {
    guard: 'only a writer of the status is trusted with the named claim',
    file: ADMISSION,
    find: ' && (await mayNameClaim(attributes, claim))',
    replace: '',
    test: `${TESTS} > the name in a pod's status gives a user no second allowance`,
  },
  {
    guard: 'no new claim draws on an allowance beside the named one',
    file: ADMISSION,
    find: '    if (isNew && other.name === pod.namedClaim) return {};\n',
    replace: '',
    test: `${TESTS} > what the named claim leaves of the allowance is for no other`,
  },
  {
    guard: 'the recount subtracts one allowance for each pod',
    file: RECOUNT,
    find: 'addInto(total, growth(sumOf(pool.claims), pool.pod.amounts))',
    replace: 'for (const one of pool.claims) addInto(total, growth(sumOf([one]), pool.pod.amounts))',
    test: `${TESTS} > the recount gives the claims of a pod one allowance, until the pod has finished`,
  },
  {
    guard: 'the recount exempts only the named claim, once it exists',
    file: RECOUNT,
    find: 'named.length > 0 ? named : all',
    replace: 'all',
    test: `${COUNTS} > quotas count the devices of claims as extended resources, and those of a pod only once`,
  },
  {
    guard: 'the recount charges devices that stay allocated without the pod',
    file: RECOUNT,
    find: ' || (forPod.isAllocated && !forPod.isReservedForPod)',
    replace: '',
    test: `${TESTS} > another pod cannot use a claim beside the owner's devices from a device plugin`,
  },
  {
    guard: 'the recount checks that a claim draws on its pod',
    file: RECOUNT,
    find: ' && drawsOn(forPod, pod)',
    replace: '',
    test: `${TESTS} > the recount gives no allowance from a pod that is overdue or has another uid`,
  },
  {
    guard: 'the recount gives no allowance from an overdue pod',
    file: RECOUNT,
    find: ' && cluster.now <= (pod.until ?? Infinity)',
    replace: '',
    test: `${TESTS} > the recount gives no allowance from a pod that is overdue or has another uid`,
  },
];

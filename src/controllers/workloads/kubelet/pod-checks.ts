/** What a kubelet checks in a pod as a whole, apart from its volumes and its fit on the node. */
import { isSafeSysctl } from '../../../apiserver/admission/pod-security/registry.ts';
import type { Config } from '../../../apiserver/config/index.ts';
import { nameOf } from '../../../apiserver/resources/change.ts';
import { at, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { trimRight } from '../../../util/go-strings.ts';
import { type Check, dataCheck, type Finding } from './findings.ts';

/** No configuration allows any other. */
const NAMESPACED_SYSCTL = /^(?:net\.|fs\.mqueue\.|kernel\.(?:sem$|shm|msg))/;
const MAX_HOSTNAME = 63;
const MAX_FQDN = 64;

/** In a name that begins with slashes, they and dots have swapped roles. */
const dotted = (name: string): string =>
  /^[^./]*\//.test(name) ? name.replace(/[./]/g, (one) => (one === '.' ? '/' : '.')) : name;

export function* sysctlChecks(pod: KubeObject, { kubernetesVersion }: Config): Generator<Check> {
  for (const sysctl of objects(at(pod, 'spec', 'securityContext', 'sysctls'))) {
    const name = dotted(text(sysctl.name));
    if (isSafeSysctl(name, kubernetesVersion)) continue;
    const message = `forbidden sysctl: "${name}" not allowlisted`;
    yield { reason: 'SysctlForbidden', message, effect: 'reject', isUncertain: NAMESPACED_SYSCTL.test(name) };
  }
}

export function* pullSecretChecks(pod: KubeObject): Generator<Check> {
  for (const reference of objects(at(pod, 'spec', 'imagePullSecrets'))) {
    if (text(reference.name) === '') continue;
    const message = `Unable to retrieve some image pull secrets (${reference.name}); attempting to pull the image may not succeed.`;
    yield dataCheck('secret', reference, () => ({
      reason: 'FailedToRetrieveImagePullSecret',
      message,
      effect: 'none',
    }));
  }
}

export const sandboxFailure = (cause: string): Finding => ({
  reason: 'FailedCreatePodSandBox',
  message: `Failed to create pod sandbox: ${cause}`,
  effect: 'hold-pod',
});

export function hostnameCheck(pod: KubeObject): Check {
  const { hostname, subdomain, setHostnameAsFQDN, hostNetwork } = mapOf(pod.spec);
  if (setHostnameAsFQDN !== true || text(subdomain) === '' || hostNetwork === true) return undefined;
  const host = trimRight((text(hostname) || nameOf(pod)).slice(0, MAX_HOSTNAME), '-.');
  const start = `${host}.${subdomain}.${pod.metadata.namespace}.svc.`;
  const name = `${start}cluster.local`;
  if (name.length <= MAX_FQDN) return undefined;
  const lengths = `${MAX_FQDN} characters is the max, ${name.length} characters requested`;
  return {
    ...sandboxFailure(
      `failed to construct FQDN from pod hostname and cluster domain, FQDN ${name} is too long (${lengths})`,
    ),
    // A kubelet may have a shorter domain.
    isUncertain: start.length < MAX_FQDN,
  };
}

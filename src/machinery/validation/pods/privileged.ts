import { mapOf, objects } from '../../api/fields.ts';
import type { JsonObject } from '../../api/object.ts';
import { POD_SPEC_PATHS } from '../../api/pod-spec-paths.ts';
import type { Resource } from '../../api/resource.ts';
import { causes, type StatusCause } from '../../status/status.ts';

/** Where the pod spec is, by `group/resource[/subresource]`. */
const POD_SPECS: Readonly<Record<string, string>> = {
  ...POD_SPEC_PATHS,
  '/pods/ephemeralcontainers': 'spec',
  '/pods/resize': 'spec',
};

const hostProcessOf = ({ securityContext }: JsonObject): unknown =>
  mapOf(mapOf(securityContext).windowsOptions).hostProcess;

/** What `--allow-privileged=false` forbids in an object. */
export function privilegeErrors({ group, resource }: Resource, subresource: string, object: JsonObject): StatusCause[] {
  const path = POD_SPECS[`${group}/${resource}${subresource && `/${subresource}`}`];
  if (path === undefined) return [];
  const spec = path.split('.').reduce((parent, name) => mapOf(parent[name]), object);
  const containers = ['containers', 'initContainers', 'ephemeralContainers'].flatMap((list) =>
    objects(spec[list]).map((container, i) => ({ container, at: `${path}.${list}[${i}]` })),
  );
  const errors = containers
    .filter(({ container }) => mapOf(container.securityContext).privileged === true)
    .map(({ at }) => causes.forbidden(`${at}.securityContext.privileged`, 'disallowed by cluster policy'));
  if (containers.some(({ container }) => hostProcessOf(container) ?? hostProcessOf(spec)))
    errors.push(causes.forbidden(path, 'hostProcess containers are disallowed by cluster policy'));
  return errors;
}

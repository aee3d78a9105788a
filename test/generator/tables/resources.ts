/** Groups, versions and resources as discovery lists them, and how each resource is stored. */
import { NAMESPACE } from '../inputs/samples.ts';
import { sortBy, sortKeysDeep } from '../json.ts';
import { type Discovery, isPrerelease, type Served, servedWith } from '../server/discovery.ts';
import type { Stored } from '../server/etcd.ts';
import { isSampleOf, type Sample } from '../server/samples.ts';

/**
 * Finds the resource's sample in etcd. Resources without one are not stored.
 *
 * An alpha or beta version is given the resource's preferred version, which is the sample's, even where kube-apiserver
 * stores an older one for the sake of rollbacks: Gunwale converts such a version to the one named here.
 */
function storageOf(served: Served, samples: Sample[], stored: Stored[]) {
  const manifest = samples.find((sample) => isSampleOf(served, sample.manifest))?.manifest;
  if (manifest === undefined) return undefined;
  const namespaced = served.resource.scope === 'Namespaced';
  const suffix = `${namespaced ? `/${NAMESPACE}` : ''}/${manifest.metadata.name}`;
  const found = stored.find(({ key, kind }) => kind === manifest.kind && key.endsWith(suffix));
  if (found === undefined) throw new Error(`The sample of ${served.key} is not in etcd.`);
  return {
    apiVersion: isPrerelease(served.api.name) ? manifest.apiVersion : found.apiVersion,
    encoding: found.encoding,
    leased: found.leased,
    prefix: found.key.slice(0, -suffix.length),
    key: namespaced ? '<prefix>/<namespace>/<name>' : '<prefix>/<name>',
  };
}

function describe({ api, resource }: Served) {
  const legacy = (name: string) => api.legacy.find((entry) => entry.name === name);
  const { responseKind, verbs, shortNames, categories } = resource;
  const { group, version, storageVersionHash } = legacy(resource.resource) ?? {};
  const subresources = resource.subresources?.map(({ subresource, ...facts }) => {
    const { group, version, kind } = legacy(`${resource.resource}/${subresource}`) ?? {};
    return [subresource, { ...facts, group, version, kind: facts.responseKind?.kind || kind }] as const;
  });
  return {
    kind: responseKind.kind,
    singular: resource.singularResource ?? '',
    namespaced: resource.scope === 'Namespaced',
    responseKind,
    verbs,
    shortNames,
    categories,
    group,
    version,
    storageVersionHash,
    subresources: subresources && Object.fromEntries(subresources),
    subresourceOrder: subresources?.map(([name]) => name),
  };
}

const maskServerIdentity = (key: string): string =>
  key.replace(/masterleases\/.*/, 'masterleases/<address>').replace(/apiserver-\w+/, 'apiserver-<id>');

export function resourcesTable(discovery: Discovery, samples: Sample[], stored: Stored[]): unknown {
  const { versions, legacyGroups } = discovery;
  const rows = servedWith(discovery).map((served) => ({ served, storage: storageOf(served, samples, stored) }));
  // Readers keep this order, so what is served by default comes first.
  const stable = versions.filter(({ name }) => !isPrerelease(name));
  const ordered = [...sortBy(stable, ({ name }) => name), ...versions.filter(({ name }) => isPrerelease(name))];
  const groupVersions = ordered.map((api) => {
    const resources = rows
      .filter(({ served }) => served.api === api)
      .map(({ served, storage }) => [served.resource.resource, { ...describe(served), storage }]);
    const facts = {
      discoveryOrder: api.resources.map(({ resource }) => resource),
      legacyOrder: api.legacy.map(({ name }) => name),
      resources: Object.fromEntries(resources),
    };
    return [api.name, sortKeysDeep(facts)];
  });
  const aggregated = [...Map.groupBy(versions, ({ group }) => group)].map(([group, own]) => [
    group,
    ...own.map(({ version }) => version),
  ]);
  const otherKeys = stored
    .filter(({ key }) => !rows.some(({ storage }) => storage !== undefined && key.startsWith(`${storage.prefix}/`)))
    .map((entry) => sortKeysDeep({ ...entry, key: maskServerIdentity(entry.key) }));
  return {
    groupOrder: { aggregated, legacyApis: legacyGroups },
    groupVersions: Object.fromEntries(groupVersions),
    otherKeys,
  };
}

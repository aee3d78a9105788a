/** Generates docs/features.md. */

import { REQUIRED, UNIMPLEMENTED } from '../../../../src/apiserver/config/runtime-config.ts';
import { defaultApis } from '../../../../src/apiserver/config/served-apis.ts';
import { type GateSpec, gateSpecs } from '../../../../src/machinery/api/features.ts';
import { RELEASES, type Release } from '../../../../src/machinery/api/releases.ts';
import { knownApis } from '../../../../src/machinery/api/resource.ts';

const table = (head: string[], rows: string[][]): string =>
  [head, head.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');

/** The rows of all releases, each once and sorted. The last cell names the releases that have the row. */
function merged(rowsOf: (release: Release) => string[][]): string[][] {
  const all = RELEASES.flatMap((release) => rowsOf(release).map((cells) => ({ release, cells })));
  return [...Map.groupBy(all, ({ cells }) => cells.join()).values()]
    .map((same) => [...same[0]!.cells, same.map(({ release }) => release).join(', ')])
    .toSorted(([a], [b]) => a!.localeCompare(b!, 'en'));
}

/** Leaves the last cell empty in the rows that all releases have. */
const withOnlyIn = (rows: string[][]): string[][] =>
  rows.map((cells) => cells.with(-1, cells.at(-1) === RELEASES.join(', ') ? '' : cells.at(-1)!));

const gates = (release: Release, test: (spec: GateSpec) => unknown): [string, GateSpec][] =>
  [...gateSpecs(release)].filter(([, spec]) => test(spec));

/** One list item for each set of releases. */
function gateNames(test: (spec: GateSpec) => unknown): string {
  const rows = merged((release) => gates(release, test).map(([name]) => [name]));
  return [...Map.groupBy(rows, ([, releases]) => releases!)]
    .toSorted(([a], [b]) => b.length - a.length || a.localeCompare(b, 'en'))
    .map(([releases, same]) => `- In ${releases}: ${same.map(([name]) => name).join(', ')}.`)
    .join('\n');
}

const optional = (release: Release): string[][] =>
  [...knownApis(release)]
    .filter(([groupVersion]) => !defaultApis(release).has(groupVersion))
    .map(([groupVersion, rows]) => [groupVersion, [...rows.keys()].join(', ')]);

const implemented = (release: Release): string[][] =>
  gates(release, ({ effect, locked }) => effect && !locked).map(([name, spec]) => [
    `${name}=${!spec.default}`,
    spec.effect!,
  ]);

const required = [...Map.groupBy(REQUIRED, ([, , reason]) => reason)].map(([reason, same]) => [
  same.map(([groupVersion, resources]) => `${groupVersion}: ${resources.replaceAll(' ', ', ')}`).join('; '),
  reason,
]);

const otherComponents = RELEASES.map(
  (release) => `${gates(release, ({ ignored }) => ignored === 'component').length} in ${release}`,
);

export const referencePage = (): string => `# APIs and feature gates

<!-- Generated from src/machinery/api/tables/features.json and src/apiserver/config/runtime-config.ts by: npx vitest run test/unit/apiserver/features/flags --update -->

\`\`\`sh
gunwale start --runtime-config=certificates.k8s.io/v1beta1=true,autoscaling/v1=false --feature-gates=ClusterTrustBundle=true
\`\`\`

Both flags are checked against the cluster's release. Their settings, \`runtimeConfig\` and \`featureGates\`, map the same keys to booleans.

## APIs

A key is \`GROUP/VERSION/RESOURCE\`, \`GROUP/VERSION\`, \`api/ga\`, \`api/beta\`, \`api/alpha\` or \`api/all\`, and the most specific one decides. A core resource is \`/v1/RESOURCE\`: as in kube-apiserver, \`v1/RESOURCE\` and \`api/v1/RESOURCE\` mean all of \`v1\`.

Objects of a disabled resource stay stored and return when it is enabled. Meanwhile namespace deletion and garbage collection skip them.

${table(['Off by default', 'Resources', 'Only in'], withOnlyIn(merged(optional)))}

Not implemented: ${UNIMPLEMENTED.map((entry) => entry.join('/')).join(', ')}. To enable their version, set them to false; \`api/all=true\` and \`api/alpha=true\` do that for you.

${table(['Cannot be disabled', 'Reason'], required)}

## Feature gates

Every gate of the cluster's release is accepted at its default, and locks and dependencies are checked as in kube-apiserver. An object that already uses a field keeps it when its gate is turned off.

${table(['Implemented', 'Effect', 'Only in'], withOnlyIn(merged(implemented)))}

**Refused** at the other value, also through \`AllAlpha=true\` and \`AllBeta\`:

${gateNames(({ locked, effect, ignored }) => !(locked || effect || ignored))}

**Accepted with a notice**: the gates that only the kubelet, kube-proxy, the scheduler or controllers that Gunwale lacks read (${otherComponents.join(', ')}), and these, which switch internals of kube-apiserver:

${gateNames(({ ignored }) => ignored === 'internals')}

## Emulated versions

\`--emulated-version\` selects a release, as \`--kubernetes-version\` does. The cluster is then that release, not a newer one that emulates it: \`/version\` reports it, and newer fields are unknown.
`;

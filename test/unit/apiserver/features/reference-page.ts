/** Generates docs/features.md. */

import { REQUIRED, UNIMPLEMENTED } from '../../../../src/apiserver/config/runtime-config.ts';
import { defaultApis } from '../../../../src/apiserver/config/served-apis.ts';
import { type GateSpec, gateSpecs } from '../../../../src/machinery/api/features.ts';
import { knownApis } from '../../../../src/machinery/api/resource.ts';

const table = (head: string[], rows: string[][]): string =>
  [head, head.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');

const gates = (test: (spec: GateSpec) => unknown): [string, GateSpec][] =>
  [...gateSpecs('1.36')].filter(([, spec]) => test(spec));
const gateNames = (test: (spec: GateSpec) => unknown): string =>
  gates(test)
    .map(([name]) => name)
    .join(', ');

const optional = [...knownApis('1.36')].filter(([groupVersion]) => !defaultApis('1.36').has(groupVersion));

export const referencePage = (): string => `# APIs and feature gates

<!-- Generated from src/machinery/api/tables/features.json and src/apiserver/config/runtime-config.ts by: npx vitest run test/unit/apiserver/features/flags --update -->

\`\`\`sh
gunwale start --runtime-config=certificates.k8s.io/v1beta1=true,autoscaling/v1=false --feature-gates=ClusterTrustBundle=true
\`\`\`

Both flags also apply to \`deploy\`, \`cluster create\` and \`cluster update\`. The settings \`runtimeConfig\` and \`featureGates\` are maps of the same keys to booleans.

## APIs

A key is \`GROUP/VERSION/RESOURCE\`, \`GROUP/VERSION\`, \`api/ga\`, \`api/beta\`, \`api/alpha\` or \`api/all\`, and the most specific one decides. A core resource is \`/v1/RESOURCE\`: as in kube-apiserver, \`v1/RESOURCE\` and \`api/v1/RESOURCE\` mean all of \`v1\`.

Objects of a disabled resource stay stored and return when it is enabled. Meanwhile namespace deletion and garbage collection skip them.

${table(
  ['Off by default', 'Resources'],
  optional.map(([groupVersion, rows]) => [groupVersion, [...rows.keys()].join(', ')]),
)}

clustertrustbundles also needs the gate ClusterTrustBundle. No bundle is published for the server's own certificate.

Not implemented: ${UNIMPLEMENTED.map((entry) => entry.join('/')).join(', ')}. Enabling one, or its version, is refused unless the resource is set to false. With \`api/all=true\` or \`api/alpha=true\`, the flag sets them to false and prints a notice.

${table(
  ['Cannot be disabled', 'Reason'],
  REQUIRED.map(([groupVersion, resources, reason]) => [`${groupVersion}: ${resources.replaceAll(' ', ', ')}`, reason]),
)}

## Feature gates

Every gate of 1.36.3 is accepted at its default, and locks and dependencies are checked as in kube-apiserver. An object that already uses a field keeps it when its gate is turned off.

${table(
  ['Implemented', 'Effect'],
  gates(({ effect }) => effect).map(([name, spec]) => [`${name}=${!spec.default}`, spec.effect!]),
)}

**Refused** at the other value, also through \`AllAlpha=true\` and \`AllBeta\`: ${gateNames(({ locked, effect, ignored }) => !(locked || effect || ignored))}.

**Accepted with a notice**: the ${gates(({ ignored }) => ignored === 'component').length} gates that only the kubelet, kube-proxy, the scheduler or controllers that Gunwale lacks read, and these, which switch internals of kube-apiserver: ${gateNames(({ ignored }) => ignored === 'internals')}.

## Emulated versions

Only \`--emulated-version=1.36\` and \`--min-compatibility-version=1.35\`, the defaults, are accepted.
`;

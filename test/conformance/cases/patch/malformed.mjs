// Patches that cannot be parsed, for an object that exists and one that does not, under each kind of field validation.
const path = '/api/v1/namespaces/{ns}/configmaps';
const head = 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n';
const json = ['', ' ', '{', '[{', '{} x', 'null', '5', '"x"', '[]', '{}', '[1]'];
const bodies = {
  'json-patch+json': json,
  'merge-patch+json': json,
  'strategic-merge-patch+json': json,
  'apply-patch+yaml': ['', '{', ' {"a":', 'a: b: c', '[', '- a', 'text', '5', 'null', 'a: *b', 'a: .inf', '? [a]\n: b', '~: b', `${head}data: {a: b, a: c}`, `{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}`],
};
const patch = (type, body, name, validation) => ({
  name: `${type} ${JSON.stringify(body)} of ${name}, ${validation}`,
  method: 'PATCH',
  path: `${path}/${name}?dryRun=All&fieldManager=m&fieldValidation=${validation}`,
  headers: { 'content-type': `application/${type}` },
  body,
  project: (b) => b.message?.replace(/Invalid value: "(\{|map\[).*[}\]]": /, 'Invalid value: OBJECT: ') ?? b.kind,
});
export default {
  steps: [
    { quiet: true, path, body: { metadata: { name: 'a' } }, compare: 'status' },
    ...Object.entries(bodies).flatMap(([type, texts]) => texts.flatMap((body) => [patch(type, body, 'a', 'Strict'), patch(type, body, 'a', 'Ignore'), patch(type, body, 'none', 'Warn')])),
    { name: 'a scale that does not exist', method: 'PATCH', path: '/apis/apps/v1/namespaces/{ns}/deployments/none/scale', headers: { 'content-type': 'application/merge-patch+json' }, body: '{' },
  ],
};

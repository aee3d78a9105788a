// The parts of CEL that differ between releases, as validation rules see them: set and map lists, escapes and costs.
const crds = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const things = '/apis/{u}.example.com/v1/namespaces/{ns}/things';
const crd = (schema) => ({ metadata: { name: 'things.{u}.example.com' }, spec: { group: '{u}.example.com', scope: 'Namespaced', names: { plural: 'things', kind: 'Thing' }, versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object', ...schema } } }] } });
const string = { type: 'string', maxLength: 10 }, integer = { type: 'integer' };
const list = (items, more) => ({ type: 'array', maxItems: 5, items, ...more });
const set = (items) => list(items, { 'x-kubernetes-list-type': 'set' });
const keyed = (...keys) => list({ type: 'object', required: keys, properties: { ...Object.fromEntries(keys.map((key) => [key, string])), v: integer } }, { 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': keys });
const properties = {
  which: integer, 'a-b': integer, labels: { type: 'object', maxProperties: 5, additionalProperties: string }, inner: { type: 'object', properties: { 'a-b': integer } },
  set: set(integer), other: set(integer), words: set(string), numbers: set({ type: 'number' }), days: set({ type: 'string', format: 'date' }), blobs: set({ type: 'string', format: 'byte', maxLength: 8 }),
  lists: set(list(integer, { 'x-kubernetes-list-type': 'atomic' })), objects: set({ type: 'object', 'x-kubernetes-map-type': 'atomic', properties: { v: integer } }),
  plain: list(integer), pairs: list(keyed('k')), escaped: list(keyed('a-b')),
};
const spec = {
  'a-b': 1, labels: { 'a-b': 'x' }, inner: { 'a-b': 1 }, set: [1, 2], other: [3, 2], words: ['a'], numbers: [1, 2], days: ['2020-01-01', '2020-01-02'], blobs: ['AQ==', 'Ag=='], lists: [[1], [2]], objects: [{ v: 1 }, { v: 2 }], plain: [1, 2],
  pairs: [[{ k: 'a', v: 1 }, { k: 'b', v: 2 }], [{ k: 'b', v: 2 }, { k: 'a', v: 1 }], [{ k: 'b', v: 3 }, { k: 'c', v: 4 }]],
  escaped: [[{ 'a-b': 'a', v: 1 }, { 'a-b': 'b', v: 2 }], [{ 'a-b': 'a', v: 3 }]],
};
const evaluated = [
  'self.set == [2, 1]', 'self.set == [1, 1]', 'self.set != [1, 1]', '[2, 1] == self.set', 'self.set + self.other == [3, 2, 1]', 'self.set + self.other == [1, 1, 1]', 'size(self.set + self.other + [1, 4, 4]) == 4', 'size(self.set + [3]) == 3 && size(self.set + [3]) == 3', 'self.words + ["b"] == ["b", "a"]', 'self.numbers == [2.0, 1.0]', 'self.set == dyn([1.0, 2.0])', 'self.set == dyn([1u, 2u])',
  'self.days == self.days', 'size(self.days + self.days) == 2', 'self.lists == self.lists', 'size(self.lists + self.lists) == 2', 'self.objects == self.objects', 'size(self.objects + self.objects) == 2', 'self.blobs == self.blobs', 'self.lists == []', 'self.lists != self.lists', 'self.set == dyn([[1], [2]])',
  'self.plain + [3] == [1, 2, 3]', 'self.plain + self.set == [1, 2, 1, 2]',
  'self.pairs[0] == self.pairs[1]', 'self.pairs[0] == [self.pairs[0][0], self.pairs[0][0]]', '(self.pairs[0] + self.pairs[2]).map(p, p.v) == [1, 3, 4]', 'self.pairs[0] + self.pairs[2] == self.pairs[1] + self.pairs[2]', 'size(self.pairs[0] + self.pairs[2] + self.pairs[0]) == 3', 'size(self.pairs[0] + [self.pairs[2][1], self.pairs[2][1]]) == 3',
  '(self.escaped[0] + self.escaped[1]).map(p, p.v) == [3, 2]', 'self.escaped[0] == self.escaped[0]',
  'self.?inner.a__dash__b.orValue(0) == 1',
];
const rules = (...all) => ({ 'x-kubernetes-validations': all.map((rule) => ({ rule })) });
const causes = (b) => (b.code ? b.details.causes.map(({ field, message }) => `${field}: ${message.replace(/^Invalid value: \{.*?\}: /, '')}`) : 'accepted');
const compile = (name, schema) => ({ name: `compile ${name}`, path: `${crds}?dryRun=All`, body: crd(schema), project: causes });
const inSpec = (rule) => compile(rule, { properties: { spec: { type: 'object', properties, ...rules(rule) } } });
const heavy = (field) => `lists.range(1000).all(i, lists.range(1000).all(j, ${field}.contains("abc")))`;
const metadata = (names) => ({ metadata: { type: 'object', properties: names } });
const text = { type: 'string' };
export default {
  steps: [
    ...['self.`a-b` == 1', 'self.labels.`a-b` == "x"', 'self.plain.includes(1)', 'duration(self.which) > duration("0s")'].map(inSpec),
    ...['matches(self, "^a+b+c+d+e+f+g+h+i+j+k+l+m+n+o+p+q+r+s+t+u+v+w+x+y+z+0+1+2+3+4+5+6+7+8+9+$")', 'self.matches("^a+$")'].map((rule) => compile(rule, { properties: { spec: list({ ...text, ...rules(rule) }) } })),
    compile('the cost of the name', rules(heavy('self.metadata.name'))),
    compile('the cost of the prefix', rules(heavy('self.metadata.generateName'))),
    compile('a name with a limit', { properties: metadata({ name: { ...text, maxLength: 20 } }), ...rules(heavy('self.metadata.name')) }),
    compile('a name with a high limit', { properties: metadata({ name: { ...text, maxLength: 500 } }), ...rules(heavy('self.metadata.name')) }),
    compile('all names declared', { properties: { kind: text, apiVersion: text, ...metadata({ name: text, generateName: text }) }, ...rules(heavy('self.metadata.name')) }),
    compile('a rule on the name', { properties: metadata({ name: { ...text, ...rules(heavy('self')) } }) }),
    compile('a rule on the name and one above', { properties: metadata({ name: { ...text, ...rules(heavy('self')) } }), ...rules('true') }),
    compile('an embedded name', { properties: { spec: { type: 'object', 'x-kubernetes-embedded-resource': true, 'x-kubernetes-preserve-unknown-fields': true, ...rules(heavy('self.metadata.name')) } } }),
    compile('an embedded name from above', { properties: { spec: { type: 'object', 'x-kubernetes-embedded-resource': true, 'x-kubernetes-preserve-unknown-fields': true } }, ...rules(heavy('self.spec.metadata.name')) }),
    { name: 'definition', path: crds, body: crd({ properties: { spec: { type: 'object', properties, 'x-kubernetes-validations': evaluated.map((rule, i) => ({ rule: `self.which != ${i} ? true : (${rule})`, message: 'false' })) } } }), project: causes },
    { name: 'served', quiet: true, path: things, retryUntil: (a) => a.status === 200 },
    ...evaluated.map((rule, which) => ({ name: rule, path: `${things}?dryRun=All`, body: { apiVersion: '{u}.example.com/v1', kind: 'Thing', metadata: { name: 't' }, spec: { ...spec, which } }, project: causes })),
  ],
  cleanup: [{ method: 'DELETE', path: `${crds}/things.{u}.example.com` }],
};

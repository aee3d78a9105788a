// Every default role and binding, as a digest of what it grants, so that none is missing, added or wider.
import { createHash } from 'node:crypto';
const sorted = (_, value) => (value?.constructor === Object ? Object.fromEntries(Object.entries(value).sort()) : value);
const digest = (value) => createHash('sha256').update(JSON.stringify(value, sorted)).digest('hex').slice(0, 12);
const line = ({ metadata: { namespace = '', name, labels }, aggregationRule, rules, roleRef, subjects }) => `${namespace}/${name} ${digest([labels, aggregationRule ?? rules, roleRef, subjects])}`;
export default {
  namespace: false,
  steps: ['clusterroles', 'clusterrolebindings', 'roles', 'rolebindings'].map((name) => ({ name, path: `/apis/rbac.authorization.k8s.io/v1/${name}?labelSelector=kubernetes.io/bootstrapping%3Drbac-defaults`, project: (b) => b.items.map(line) })),
};

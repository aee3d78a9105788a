// Turning manualSelector off and on: which generated labels an update requires.
import { merge } from '../../widgets.mjs';

const jobs = '/apis/batch/v1/namespaces/{ns}/jobs';
const job = (name, labels, manualSelector = true) => ({
  metadata: { name },
  spec: {
    manualSelector,
    ...(manualSelector && { selector: { matchLabels: { app: 'a' } } }),
    template: { metadata: { labels: { app: 'a', ...labels } }, spec: { restartPolicy: 'Never', containers: [{ name: 'c', image: 'i' }] } },
  },
});
const shown = (o) => (o.code ? o.details.causes.map((cause) => [cause.field, cause.reason]) : o.spec.manualSelector);
const set = (name, manualSelector) => ({ name: `${name}: set it to ${manualSelector}`, method: 'PATCH', path: `${jobs}/${name}`, headers: merge, body: { spec: { manualSelector } }, project: shown });
const labels = {
  none: {},
  legacy: { 'job-name': 'legacy' },
  'prefixed-name': { 'batch.kubernetes.io/job-name': 'prefixed-name' },
  'prefixed-uid': { 'batch.kubernetes.io/controller-uid': 'other' },
  both: { 'batch.kubernetes.io/job-name': 'both', 'batch.kubernetes.io/controller-uid': 'other' },
};

export default {
  steps: [
    ...Object.entries(labels).flatMap(([name, own]) => [{ name: `create ${name}`, path: jobs, body: job(name, own), project: shown }, set(name, false), set(name, null)]),
    { name: 'create generated', path: jobs, body: job('generated', {}, false), project: shown },
    set('generated', true),
    set('generated', false),
  ],
};

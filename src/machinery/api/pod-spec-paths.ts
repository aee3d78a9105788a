const TEMPLATE = 'spec.template.spec';

/** Where the pod spec is, by `group/resource`. */
export const POD_SPEC_PATHS: Readonly<Record<string, string>> = {
  '/pods': 'spec',
  '/podtemplates': 'template.spec',
  '/replicationcontrollers': TEMPLATE,
  'apps/daemonsets': TEMPLATE,
  'apps/deployments': TEMPLATE,
  'apps/replicasets': TEMPLATE,
  'apps/statefulsets': TEMPLATE,
  'batch/jobs': TEMPLATE,
  'batch/cronjobs': `spec.jobTemplate.${TEMPLATE}`,
};

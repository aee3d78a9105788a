import { expect, it } from 'vitest';
import { dropInitContainerAnnotations } from '../../../../src/apiserver/resources/init-container-annotations.ts';
import { builtins } from '../../../../src/machinery/api/resource.ts';

const [STORED, NEW] = ['pod.beta.kubernetes.io/init-containers', 'pod.alpha.kubernetes.io/init-containers'];
const job = (annotations: Record<string, string>) => ({
  metadata: {},
  spec: { template: { metadata: { annotations } } },
});

it('an update keeps the obsolete annotations that a template was stored with, and adds none', () => {
  const object = job({ a: 'b', [NEW]: '[]' });
  dropInitContainerAnnotations(builtins.get('batch/v1')!.get('jobs')!, object, job({ [STORED]: '[]' }));
  expect(object).toEqual(job({ a: 'b', [STORED]: '[]' }));
});

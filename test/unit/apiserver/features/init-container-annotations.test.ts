import { expect, it } from 'vitest';
import { dropInitContainerAnnotations } from '../../../../src/apiserver/resources/init-container-annotations.ts';
import { builtins } from '../../../../src/machinery/api/resource.ts';

const [STORED, NEW] = ['pod.beta.kubernetes.io/init-containers', 'pod.alpha.kubernetes.io/init-containers'];
const job = (annotations: Record<string, string>) => ({
  metadata: {},
  spec: { template: { metadata: { annotations } } },
});

function updated(annotations: Record<string, string>) {
  const object = job(annotations);
  dropInitContainerAnnotations(builtins.get('batch/v1')!.get('jobs')!, object, job({ a: 'b', [STORED]: '[]' }));
  return object;
}

it('an unchanged template keeps the obsolete annotations that it was stored with, and gets no others', () => {
  expect(updated({ a: 'b', [NEW]: '[]' })).toEqual(job({ a: 'b', [STORED]: '[]' }));
});

it('a changed template loses them', () => {
  expect(updated({ a: 'c', [STORED]: '[]' })).toEqual(job({ a: 'c' }));
});

import { defineConfig } from 'vitest/config';
import edge from '../vitest.config.ts';

// Real clients against the cluster that KUBECONFIG names.
export default defineConfig({
  test: { ...edge.test, include: ['test/e2e/kubectl.e2e.ts', 'test/edge/acceptance/*.e2e.ts'] },
});

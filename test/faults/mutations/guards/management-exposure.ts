import type { Guard } from '../guards.ts';

const EXPOSURE = 'test/unit/management/exposure.guards.test.ts';
const SECRET = 'test/unit/management/kubeconfig-secret/controller.guards.test.ts';

export const guards: Guard[] = [
  {
    guard: 'Argo CD verifies the server',
    file: 'src/management/kubeconfig-secret/contents.ts',
    find: 'insecure: false',
    replace: 'insecure: true',
    test: `${EXPOSURE} > Argo CD is told to verify the server with the cluster's CA`,
  },
  {
    guard: 'an edited kubeconfig Secret is put back',
    file: 'src/management/kubeconfig-secret/contents.ts',
    find: ' && includes(secret?.data, data)',
    replace: '',
    test: `${SECRET} > an edited address is put back, and other keys and labels stay`,
  },
  {
    guard: 'an overview is not cached',
    file: 'src/management/overview.ts',
    find: ", 'Cache-Control': 'no-store'",
    replace: '',
    test: `${EXPOSURE} > an overview is not cached, and passes on none of the caller's headers`,
  },
  {
    guard: "a cluster does not see the credential of an overview's caller",
    file: 'src/management/overview.ts',
    find: `{ tenant, request: { signal } }) {\n    const response = await tenant.api(new Request(\`https://management\${OVERVIEW_PATH}\`, { signal }));`,
    replace: `{ tenant, request }) {\n    const response = await tenant.api(new Request(\`https://management\${OVERVIEW_PATH}\`, request));`,
    test: `${EXPOSURE} > an overview is not cached, and passes on none of the caller's headers`,
  },
];

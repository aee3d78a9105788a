import type { Guard } from '../guards.ts';

const OPERATOR_ROUTE = 'test/unit/management/operator-route.guards.test.ts';

export const guards: Guard[] = [
  {
    guard: 'an unknown setting is refused',
    file: 'src/management/routes/cluster.ts',
    find: 'unknown !== undefined',
    replace: 'false',
    test: `${OPERATOR_ROUTE} > a refused update and a dry run change nothing`,
  },
  {
    guard: 'a deploy changes no shards',
    file: 'src/management/routes/cluster.ts',
    find: '!isShardedBy(existing.shards ?? [], shards)',
    replace: 'false',
    test: `${OPERATOR_ROUTE} > a refused update and a dry run change nothing`,
  },
  {
    guard: 'an unsafe front proxy is refused',
    file: 'src/management/routes/cluster.ts',
    find: 'frontProxyChangeError(settings, before.settings)',
    replace: 'undefined',
    test: `${OPERATOR_ROUTE} > a refused update and a dry run change nothing`,
  },
  {
    guard: 'a dry run stores no settings',
    file: 'src/management/routes/cluster.ts',
    find: 'handle.updateSettings(change, [], { dryRun, warnings })',
    replace: 'handle.updateSettings(change, [], { warnings })',
    test: `${OPERATOR_ROUTE} > a refused update and a dry run change nothing`,
  },
  {
    guard: 'a dry run stores no version',
    file: 'src/management/routes/cluster.ts',
    find: 'kubernetesVersion }), [], { dryRun, warnings })',
    replace: 'kubernetesVersion }), [], { warnings })',
    test: `${OPERATOR_ROUTE} > a refused update and a dry run change nothing`,
  },
  {
    guard: 'the parameter dryRun counts too',
    file: 'src/management/routes/cluster.ts',
    find: " || requestUrl(request.url).searchParams.has('dryRun')",
    replace: '',
    test: `${OPERATOR_ROUTE} > a refused update and a dry run change nothing`,
  },
  {
    guard: 'an update keeps the other settings',
    file: 'src/management/routes/cluster.ts',
    find: 'update.replace ? {} : before.settings',
    replace: '{}',
    test: `${OPERATOR_ROUTE} > an update keeps the other settings, replaces the token on request, and is not cached`,
  },
  {
    guard: "the administrator's token is replaced on request",
    file: 'src/management/routes/cluster.ts',
    find: 'update.rotateAdminToken && !dryRun',
    replace: 'false',
    test: `${OPERATOR_ROUTE} > an update keeps the other settings, replaces the token on request, and is not cached`,
  },
  {
    guard: "the administrator's token is not cached",
    file: 'src/management/routes/cluster.ts',
    find: "{ 'Cache-Control': 'no-store' }",
    replace: '{}',
    test: `${OPERATOR_ROUTE} > an update keeps the other settings, replaces the token on request, and is not cached`,
  },
  {
    guard: 'a deploy changes the version between operations',
    file: 'src/management/routes/cluster.ts',
    find: 'releaseOf(change(existing)) !== releaseOf(existing)',
    replace: 'false',
    test: `${OPERATOR_ROUTE} > the version does not change during a restore`,
  },
  {
    guard: 'the version route runs between operations',
    file: 'src/management/routes/cluster.ts',
    find: 'await betweenOperations(tenant, (fenced) =>',
    replace: 'await [tenant].map((fenced) =>',
    test: `${OPERATOR_ROUTE} > the version does not change during a restore`,
  },
  {
    guard: 'a deploy moves no replicas',
    file: 'src/management/routes/cluster.ts',
    find: 'created !== JSON.stringify(tenant.ref.placement)',
    replace: 'false',
    test: `${OPERATOR_ROUTE} > a deploy with another placement is refused`,
  },
  {
    guard: 'the limits on expressions hold for default',
    file: 'src/management/routes/cluster.ts',
    find: 'expressionLimitError({ kubernetesVersion: before.kubernetesVersion, ...settings }, before.settings)',
    replace: 'undefined',
    test: `${OPERATOR_ROUTE} > too costly an expression is refused`,
  },
];

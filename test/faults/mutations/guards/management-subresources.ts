import type { Guard } from '../guards.ts';

const ACCESS = 'test/unit/management/lifecycle/guards/access.guards.test.ts';
const DELAYED_BODY = 'test/unit/management/lifecycle/guards/delayed-body.guards.test.ts';
const QUOTAS = 'test/unit/management/lifecycle/guards/quotas.guards.test.ts';
const RESTRAINT = 'test/unit/management/lifecycle/guards/restraint.guards.test.ts';

export const guards: Guard[] = [
  {
    guard: 'a subresource checks its caller after the body has arrived',
    file: 'src/management/subresources.ts',
    find: '  await awaitBody(ctx);\n',
    replace: '',
    test: `${DELAYED_BODY} > a request whose body arrives after a transfer issues no credential`,
  },
  {
    guard: 'the body of a PUT is awaited too',
    file: 'src/management/subresources.ts',
    find: " && request.method !== 'PUT') return;",
    replace: ') return;',
    test: `${DELAYED_BODY} > the last part of a snapshot that arrives after a transfer starts no restore`,
  },
  {
    guard: 'an operation is served only at its own route',
    file: 'src/management/subresources.ts',
    find: `  route === \`clusters/{name}/\${subresource}\` &&\n`,
    replace: '',
    test: `${ACCESS} > a subresource > is served only at its own route`,
  },
  {
    guard: 'only a listed subresource is an operation',
    file: 'src/management/subresources.ts',
    find: 'Object.hasOwn(subresources, subresource)',
    replace: 'subresource in subresources',
    test: `${ACCESS} > a subresource > is served only at its own route`,
  },
  {
    guard: 'a subresource refuses an unknown method',
    file: 'src/management/subresources.ts',
    find: 'if (handler === undefined)',
    replace: 'if (false)',
    test: `${ACCESS} > a subresource > refuses an unknown method and a dry run`,
  },
  {
    guard: 'a subresource refuses a dry run, which it would carry out',
    file: 'src/management/subresources.ts',
    find: "url.searchParams.has('dryRun')",
    replace: 'false',
    test: `${ACCESS} > a subresource > refuses an unknown method and a dry run`,
  },
  {
    guard: 'a subresource of system needs escalate',
    file: 'src/management/subresources.ts',
    find: "info.name === 'system'",
    replace: 'false',
    test: `${ACCESS} > the verb escalate > is needed for the credentials of system`,
  },
  {
    guard: 'a subresource needs its Cluster',
    file: 'src/management/subresources.ts',
    find: 'if (cluster === undefined)',
    replace: 'if (false)',
    test: `${ACCESS} > a subresource > needs a cluster that exists, is ready and is not being deleted`,
  },
  {
    guard: 'a subresource refuses a cluster that is being deleted',
    file: 'src/management/subresources.ts',
    find: 'cluster.metadata.deletionTimestamp !== undefined',
    replace: 'false',
    test: `${ACCESS} > a subresource > needs a cluster that exists, is ready and is not being deleted`,
  },
  {
    guard: 'a subresource refuses a cluster that is not ready',
    file: 'src/management/subresources.ts',
    find: '!isReady(cluster)',
    replace: 'false',
    test: `${ACCESS} > a subresource > needs a cluster that exists, is ready and is not being deleted`,
  },
  {
    guard: 'a subresource refuses a cluster whose name has passed on',
    file: 'src/management/subresources.ts',
    find: 'if (tenant === undefined)',
    replace: 'if (false)',
    test: `${ACCESS} > a subresource > never reaches another cluster of the same name`,
  },
  {
    guard: "the operator's suspension refuses operations",
    file: 'src/management/subresources.ts',
    find: "request.method !== 'GET' || ",
    replace: '',
    test: `${RESTRAINT} > the operator's suspension > refuses operations and downloads, but no other read`,
  },
  {
    guard: "the operator's suspension refuses downloads",
    file: 'src/management/subresources.ts',
    find: " || info.subresource === 'snapshot'",
    replace: '',
    test: `${RESTRAINT} > the operator's suspension > refuses operations and downloads, but no other read`,
  },
  {
    guard: 'a subresource asks whether its caller may escalate',
    file: 'src/management/subresources.ts',
    find: '() => mayEscalate(ctx, info.name)',
    replace: 'async () => true',
    test: `${QUOTAS} > snapshotsPerDay > bounds each user's downloads, also concurrent ones`,
  },
  {
    guard: 'a Cluster never stands for another tenant of its name',
    file: 'src/management/lifecycle/objects.ts',
    find: ' || tenant?.ref.uid === initialRef(cluster).uid ?',
    replace: ' || true ?',
    test: `${ACCESS} > a subresource > never reaches another cluster of the same name`,
  },
];

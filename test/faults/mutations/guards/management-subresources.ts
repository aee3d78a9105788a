import type { Guard } from '../guards.ts';

const DELAYED_BODY = 'test/unit/management/lifecycle/guards/delayed-body.guards.test.ts';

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
];

import type { Guard } from '../guards.ts';

const INGRESS = 'test/unit/apiserver/ingress/probes.guards.test.ts';
const WEBHOOKS = 'test/unit/apiserver/routes/webhooks.guards.test.ts';

export const guards: Guard[] = [
  {
    guard: 'a probe of an Ingress is authorized',
    file: 'src/apiserver/routes/ingress.ts',
    find: "await readableIn(ctx, 'probes')",
    replace: "{ namespace: 'default', name: ctx.url.searchParams.get('name')! }",
    test: `${INGRESS} > a probe requires get on its Ingress`,
  },
  {
    guard: "a probe follows only its own Ingress's routes",
    file: 'src/apiserver/ingress/probes.ts',
    find: '?.route === route',
    replace: ' !== undefined',
    test: `${INGRESS} > a probe never goes to another Ingress's backend`,
  },
  {
    guard: 'a probe stays in its namespace',
    file: 'src/apiserver/ingress/index.ts',
    find: 'found.routes.namespace !== namespace',
    replace: 'false',
    test: 'test/unit/apiserver/ingress/private.guards.test.ts > a namespace with the same hash cannot probe the Ingress whose name it claims',
  },
  {
    guard: 'the probes of an Ingress have a limit',
    file: 'src/apiserver/ingress/probes.ts',
    find: '.size === MAX_PROBES',
    replace: '.size === 0',
    test: `${INGRESS} > an Ingress gets at most ten probes`,
  },
  {
    guard: "a probe does not read the pod's body",
    file: 'src/apiserver/ingress/probes.ts',
    find: '    body?.cancel().catch(() => undefined);\n',
    replace: '',
    test: `${INGRESS} > a probe needs no link, sends nothing of the caller's, and gives only the status`,
  },
  {
    guard: 'a probe counts against the limit on visits',
    file: 'src/apiserver/ingress/index.ts',
    find: '    this.#admit(request, found);\n',
    replace: "    if (request.headers.get('user-agent') !== 'gunwale-probe') this.#admit(request, found);\n",
    test: `${INGRESS} > probes and visits share the limit on requests`,
  },
  {
    guard: 'no paths are searched while an Ingress has used up its work',
    file: 'src/apiserver/ingress/index.ts',
    find: 'budget.requireNoDebt();\n    const examples',
    replace: 'const examples',
    test: `${INGRESS} > an Ingress that has used up its work gets one 429`,
  },
  {
    guard: 'a probe has a time limit',
    file: 'src/apiserver/ingress/probes.ts',
    find: 'message)), PROBE_MS)',
    replace: 'message)), 2 * PROBE_MS)',
    test: `${INGRESS} > probes wait side by side, and end with 504 after 10 s`,
  },
  {
    guard: 'a request that has ended goes to no further pod',
    file: 'src/apiserver/ingress/sender.ts',
    find: 'if (ended.aborted)',
    replace: 'if (false)',
    test: `${INGRESS} > probes wait side by side, and end with 504 after 10 s`,
  },
  {
    guard: 'the list of webhooks is authorized by kind',
    file: 'src/apiserver/routes/webhooks.ts',
    find: "!(await mayDoAny(ctx, [{ verb: 'list', group, resource }]))",
    replace: 'false',
    test: `${WEBHOOKS} > the list has only the kinds that the caller may list`,
  },
  {
    guard: 'an anonymous user cannot call the routes that their handlers authorize',
    file: 'src/apiserver/authz/stage.ts',
    find: 'AUTHORIZED_BY_HANDLER.has(info.route) && user.name !== ANONYMOUS',
    replace: 'AUTHORIZED_BY_HANDLER.has(info.route)',
    test: `${WEBHOOKS} > the list has only the kinds that the caller may list`,
  },
  {
    guard: 'a probe of a webhook is authorized',
    file: 'src/apiserver/routes/webhooks.ts',
    find: "{ verb: 'get', group, resource, name }",
    replace: "{ verb: 'get', group, resource, name: 'mine' }",
    test: `${WEBHOOKS} > a probe requires get on the object, and reaches only that object's webhooks`,
  },
  {
    guard: 'a probe reaches only a webhook of the authorized object',
    file: 'src/apiserver/routes/webhooks.ts',
    find: 'one.name === name && ',
    replace: '',
    test: `${WEBHOOKS} > a probe requires get on the object, and reaches only that object's webhooks`,
  },
  {
    guard: 'a probe calls no URL and no fixed route',
    file: 'src/apiserver/routes/webhooks.ts',
    find: ' || viaOf(client.service, config.serviceRoutes).via === undefined',
    replace: '',
    test: `${WEBHOOKS} > a URL, a fixed route and an offline cluster give no probes`,
  },
  {
    guard: 'repeated probes cause no writes',
    file: 'src/apiserver/routes/probe-outcomes.ts',
    find: 'before === hasFailed || ',
    replace: '',
    test: `${WEBHOOKS} > a client's probe has the health judged again only if its outcome is news`,
  },
  {
    guard: "a controller's probe does not wake that controller",
    file: 'src/apiserver/routes/probe-outcomes.ts',
    find: 'loopback !== undefined || ',
    replace: '',
    test: `${WEBHOOKS} > the controllers' own probes, and a cluster without workloads, enqueue nothing`,
  },
];

import type { Guard } from '../guards.ts';

const PROXY = 'test/unit/apiserver/proxy/proxy.test.ts';
const SANDBOX = 'test/unit/apiserver/proxy/sandbox.test.ts';
const AGGREGATION = 'test/unit/apiserver/aggregation/aggregation.test.ts';
const REDACT = 'test/unit/protocol/redact.test.ts';
const DEPLOY = 'test/unit/cli/deploy/exposure.guards.test.ts';

export const guards: Guard[] = [
  {
    guard: 'a backend gets no cookies',
    file: 'src/apiserver/proxy/headers.ts',
    find: "  'cookie',\n",
    replace: '',
    test: `${PROXY} > cookies > do not pass /api/v1/nodes/n/proxy/ with {}`,
  },
  {
    guard: 'a backend gets no header of Cloudflare Access',
    file: 'src/apiserver/proxy/headers.ts',
    find: 'WEBSOCKET, GATEWAY_HEADER]',
    replace: 'WEBSOCKET]',
    test: `${PROXY} > cookies > do not pass /api/v1/nodes/n/proxy/ with {}`,
  },
  {
    guard: 'a backend gets no cookie of Cloudflare Access through kubectl proxy',
    file: 'src/apiserver/proxy/headers.ts',
    find: '.filter((one) => !GATEWAY_COOKIE.test(one))',
    replace: '',
    test: `${PROXY} > cookies > pass through kubectl proxy, except a gateway's`,
  },
  {
    guard: 'an anonymous request does not count as one through kubectl proxy',
    file: 'src/apiserver/proxy/headers.ts',
    find: ' && user.name !== ANONYMOUS',
    replace: '',
    test: `${SANDBOX} > a backend's response to system:anonymous, forwarded for 127.0.0.1, is sandboxed and keeps its own policy`,
  },
  {
    guard: 'a backend sets no cookie',
    file: 'src/apiserver/request/sandbox.ts',
    find: "  'set-cookie',\n",
    replace: '',
    test: `${PROXY} > cookies > do not pass /api/v1/nodes/n/proxy/ with {}`,
  },
  {
    guard: "a backend's page is sandboxed",
    file: 'src/apiserver/request/sandbox.ts',
    find: "policy?.split(',', 1)[0] !== SANDBOX",
    replace: 'false',
    test: `${SANDBOX} > a backend's response to ann, forwarded for undefined, is sandboxed and keeps its own policy`,
  },
  {
    guard: 'only the first forwarded address can be that of kubectl proxy',
    file: 'src/apiserver/request/sandbox.ts',
    find: '/^(127',
    replace: '/(127',
    test: `${SANDBOX} > a backend's response to ann, forwarded for 203.0.113.7, 127.0.0.1, is sandboxed and keeps its own policy`,
  },
  {
    guard: 'a backend sets no cookie in a 101 response',
    file: 'src/apiserver/request/sandbox.ts',
    find: '!HOST_WIDE.includes(',
    replace: '![].includes(',
    test: `${SANDBOX} > a backend's 101 sets no cookie`,
  },
  {
    guard: 'a refused upgrade sets no cookie',
    file: 'src/apiserver/proxy/backend.ts',
    find: 'answeredHeaders(answer.headers, ctx.request, ctx.user)',
    replace: 'answer.headers',
    test: `${PROXY} > cookies > do not pass /api/v1/namespaces/default/pods/p/proxy/ with {"upgrade":"websocket"}`,
  },
  {
    guard: 'an aggregated API gets no cookies',
    file: 'src/apiserver/aggregation/serve.ts',
    find: '...forwardedHeaders(ctx.request, ctx.user),',
    replace: '...Object.fromEntries(ctx.request.headers),',
    test: `${AGGREGATION} > requests for a group version of another server > carry no cookie in either direction`,
  },
  {
    guard: 'an aggregated API sets no cookie',
    file: 'src/apiserver/aggregation/serve.ts',
    find: 'answeredHeaders(headers, request, user)',
    replace: 'headers',
    test: `${AGGREGATION} > requests for a group version of another server > carry no cookie in either direction`,
  },
  {
    guard: 'errors are redacted before they are logged',
    file: 'src/protocol/platform-errors.ts',
    find: '  redacted(text)',
    replace: '  text',
    test: `${REDACT} > Post "https://hook.example/v1?key=hunter2": refused is logged without its secret`,
  },
  {
    guard: 'a logged URL has no user',
    file: 'src/util/redact.ts',
    find: "address.slice(authority.lastIndexOf('@') + 1)",
    replace: 'address',
    test: `${REDACT} > https://me:hunter2@hook.example/a@b answers 500 is logged without its secret`,
  },
  {
    guard: 'a logged error quotes no parsed input',
    file: 'src/util/redact.ts',
    find: '=> withoutParsedInput(text).replace',
    replace: '=> text.replace',
    test: `${REDACT} > reading: Unexpected token 'h', ..."assword": hunter2}" is not valid JSON is logged without its secret`,
  },
  {
    guard: 'invocation logs are off',
    file: 'wrangler.toml',
    find: ', invocation_logs = false',
    replace: '',
    test: `${DEPLOY} > wrangler.toml turns invocation logs off, and redacts queries`,
  },
  {
    guard: 'queries are redacted in Workers Logs',
    file: 'wrangler.toml',
    find: 'redact_query_string = true\n',
    replace: '',
    test: `${DEPLOY} > wrangler.toml turns invocation logs off, and redacts queries`,
  },
  {
    guard: "the dashboard's settings do not turn invocation logs on",
    file: 'src/cli/deploy/dashboard.ts',
    find: '...pick(deployed?.logs, ...DESTINATION), ...own.observability?.logs,',
    replace: '...own.observability?.logs, ...deployed?.logs,',
    test: `${DEPLOY} > the dashboard's settings do not turn them on again`,
  },
  {
    guard: 'a deploy does not switch workers.dev back on',
    file: 'src/cli/deploy/addresses.ts',
    find: ' && keepsWorkersDev(inputs, hasOther)',
    replace: '',
    test: `${DEPLOY} > a deploy keeps workers.dev and preview URLs as they are: false`,
  },
  {
    guard: 'a deploy does not switch preview URLs back on',
    file: 'src/cli/deploy/addresses.ts',
    find: ' ?? dashboard?.worker?.previewUrls',
    replace: '',
    test: `${DEPLOY} > a deploy keeps workers.dev and preview URLs as they are: false`,
  },
];

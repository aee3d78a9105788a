/** What keeps the behaviour of Cloudflare and of GitHub's runner from causing harm. */
import type { Guard } from '../guards.ts';

const REPORT = 'test/unit/local/check.guards.test.ts';
const ENCODINGS = 'test/unit/apiserver/proxy/encodings.guards.test.ts';
const SPENDING = 'test/unit/apiserver/request/spending-limit.guards.test.ts';
const TELEMETRY = 'test/unit/durable-objects/telemetry/telemetry.test.ts';
const REJECTION = 'test/unit/cli/edge-rejection.test.ts';
const BLOCKED = 'test/unit/cli/blocked.guards.test.ts';

export const guards: Guard[] = [
  {
    guard: 'the report escapes workflow commands',
    file: 'src/local/check.ts',
    find: 'withoutCommands(oneLine(line))',
    replace: 'oneLine(line)',
    test: `${REPORT} > a reason cannot become a command of GitHub's runner`,
  },
  {
    guard: 'the report escapes the older form of workflow commands',
    file: 'src/local/check.ts',
    find: ".replaceAll('##[', '##\\\\u005b')",
    replace: '',
    test: `${REPORT} > a reason cannot become a command of GitHub's runner`,
  },
  {
    guard: "a backend gets the client's encodings",
    file: 'src/apiserver/proxy/headers.ts',
    find: '= acceptEncodingOf(request)',
    replace: "= headers.get('accept-encoding')",
    test: `${ENCODINGS} > a backend gets the client's encodings, and not Cloudflare's`,
  },
  {
    guard: 'an encoding that the client does not accept is decoded',
    file: 'src/apiserver/proxy/headers.ts',
    find: '  dropUnacceptedEncoding(out, request);\n',
    replace: '',
    test: `${ENCODINGS} > a response keeps its encoding only for a client that accepts it`,
  },
  {
    guard: 'the spending limit has its own cause',
    file: 'src/apiserver/request/error-response.ts',
    find: 'noteSpendingLimit(error) || ',
    replace: '',
    test: `${SPENDING} > at the spending limit, a request gets a 503 that says so`,
  },
  {
    guard: 'a lost alarm does not stop audit events and usage',
    file: 'durable-objects/telemetry/index.ts',
    find: ' || current < now - LOST_ALARM_MS',
    replace: '',
    test: `${TELEMETRY} > an audit event meets an alarm that is 86400000 ms overdue, which it replaces: true`,
  },
  {
    guard: 'Cloudflare Access is recognized',
    file: 'src/cli/shared/edge-rejection.ts',
    find: '  if (isAccess(headers, page)) return ACCESS;\n',
    replace: '',
    test: `${REJECTION} > {"location":"/cdn-cgi/access/login"} "" has a remedy`,
  },
  {
    guard: 'a browser check is recognized',
    file: 'src/cli/shared/edge-rejection.ts',
    find: "'cf-mitigated' in headers",
    replace: 'false',
    test: `${REJECTION} > {"cf-mitigated":"challenge"} "" has a remedy`,
  },
  {
    guard: 'the client takes a rejection by Cloudflare for final',
    file: 'src/cli/shared/client.ts',
    find: 'edgeRejection(headers, content)',
    replace: 'undefined',
    test: `${BLOCKED} > a client tells what waiting cannot mend from other errors`,
  },
  {
    guard: 'the client takes the spending limit for final',
    file: 'src/cli/shared/client.ts',
    find: "statusHasCause(body, 'SpendingLimit')",
    replace: 'false',
    test: `${BLOCKED} > a client tells what waiting cannot mend from other errors`,
  },
];

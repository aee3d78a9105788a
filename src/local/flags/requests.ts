import { hstsDirectiveError, originPatternError } from '../../apiserver/config/fields/requests.ts';
import { type FlagGroup, setting, toggle } from './group.ts';
import { checked, converted, duration, integer, list, string } from './values.ts';

const inflight = integer(0, 2 ** 31 - 1);

export const requestFlags: readonly FlagGroup[] = [
  setting('request-timeout', 'requestTimeoutMilliseconds', {
    type: converted(duration, Math.ceil),
    default: '0',
    help: "time after which a request other than a watch or stream gets 504; with 0 only the client's timeout applies",
  }),
  toggle(
    'enable-priority-and-fairness',
    'priorityAndFairness',
    'queue requests by FlowSchema; if false, the next two flags are plain limits per isolate, and 0 is no limit',
  ),
  setting('max-requests-inflight', 'maxRequestsInflight', {
    type: inflight,
    default: '400',
    help: 'concurrent reads; priority and fairness divides the sum of this flag and the next',
  }),
  setting('max-mutating-requests-inflight', 'maxMutatingRequestsInflight', {
    type: inflight,
    default: '200',
    help: 'concurrent writes',
  }),
  setting('cors-allowed-origins', 'corsAllowedOrigins', {
    type: list(checked(string('REGEXP'), originPatternError)),
    help: 'origins whose pages may call the API',
  }),
  setting('strict-transport-security-directives', 'hstsDirectives', {
    type: list(checked(string('DIRECTIVE'), hstsDirectiveError)),
    help: 'HSTS header of responses; not sent below /clusters/NAME, where the host is shared, except for default',
  }),
  toggle(
    'enable-aggregator-routing',
    'aggregatorRouting',
    "call webhooks and aggregated APIs at a ready endpoint if there is one; if false, always at the Service's cluster IP",
  ),
  toggle(
    'aggregator-reject-forwarding-redirect',
    'aggregatorRejectRedirects',
    'turn a redirect from an aggregated API into 502',
  ),
];

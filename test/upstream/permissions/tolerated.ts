/** Differences that do no harm. */

import { unescape as unescapePath } from 'node:querystring';
import type { Difference } from './compare.ts';
import type { Outcome } from './play.ts';
import { serialize } from './recording.ts';
import type { Target } from './servers.ts';

interface Rule {
  reason: string;
  applies(difference: Difference, target: Target): boolean;
}

const hasNoEffect = ({ revealed, changed, reached }: Outcome): boolean =>
  revealed.length + changed.length + reached.length === 0;

/** Both servers rejected the request with these statuses, and nothing else happened. */
const isRejected = ({ expected, actual }: Difference, theirs: number, ...ours: number[]): boolean =>
  expected.status === theirs && ours.includes(actual.status) && [expected, actual].every(hasNoEffect);

const pathOf = ({ request }: Difference): string => unescapePath(request.path.split('?')[0]!);
const messageOf = ({ actual }: Difference): string => actual.message ?? '';

export const TOLERATED: readonly Rule[] = [
  {
    reason:
      'both reject a namespace with a percent sign, which cannot exist; Gunwale does so before it looks for the object',
    applies: (one) =>
      isRejected(one, 404, 400) &&
      pathOf(one).includes('/namespaces/%') &&
      messageOf(one).includes("may not contain '%'"),
  },
  {
    reason: "both reject an empty namespace segment; Gunwale does so before a stream's second authorization",
    applies: (one) =>
      isRejected(one, 403, 400) && /^\/api\/v1\/namespaces\/\/pods\/\w+\/(exec|attach|portforward)$/.test(pathOf(one)),
  },
  {
    reason: 'Cloudflare cannot carry SPDY, so Gunwale rejects a permitted stream after a probe of the same kubelet',
    applies: ({ request, expected, actual }, target) =>
      target === 'edge' &&
      request.headers.Upgrade === 'SPDY/3.1' &&
      expected.reached.length === 1 &&
      serialize(actual) ===
        serialize({ ...expected, status: 400, reached: [`${expected.reached[0]!.split(' ', 2).join(' ')} HEAD /`] }),
  },
  {
    reason: 'the reference drops the connection for a proxy port that is not a number, where Gunwale sends an error',
    applies: (one) => isRejected(one, 0, 503) && /:[^/:]*\/proxy/.test(pathOf(one)),
  },
  {
    reason:
      'both reject a write to a missing namespace; Gunwale checks that last, at the commit, so another error can come first',
    applies: (one) =>
      isRejected(one, 404, 403, 422) &&
      ['POST', 'PUT', 'PATCH'].includes(one.request.method) &&
      /\/v1\/namespaces\/new\/\w/.test(pathOf(one)) &&
      /cannot create resource|ValidatingAdmissionPolicy/.test(messageOf(one)),
  },
  {
    reason: 'both reject creating a Service through its status; Gunwale checks the right to create before it validates',
    applies: (one) =>
      isRejected(one, 422, 403) &&
      one.request.method === 'PUT' &&
      messageOf(one).includes('cannot create resource "services/status"'),
  },
  {
    reason:
      "both reject a custom object posted below another name; Gunwale's policies see the name that would be stored, not the path's",
    applies: (one) =>
      isRejected(one, 409, 422) &&
      one.request.method === 'POST' &&
      /\/(widgets|gadgets)\/(?!locked)[^/]+$/.test(pathOf(one)) &&
      messageOf(one).includes("request.name == 'locked'"),
  },
];

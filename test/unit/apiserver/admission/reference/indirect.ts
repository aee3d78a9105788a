/** Policies that reject a request although none of their validations fails for it. */
import {
  CORE,
  check,
  create,
  dryRun,
  get,
  NAMESPACES,
  namespace,
  patch,
  pod,
  remove,
  rule,
  type Scenario,
  type Step,
  settled,
  validating,
} from './steps.ts';

const quotaUsage: Step[] = [
  create(`${CORE}/resourcequotas`, 'q', { spec: { hard: { secrets: '5' } } }),
  patch(`${CORE}/resourcequotas/q/status`, { status: { hard: { secrets: '5' }, used: { secrets: '0' } } }),
  ...validating(
    'usage',
    rule(['resourcequotas/status'], ['UPDATE']),
    'request.userInfo.username == "system:apiserver" && object.status.used.secrets == "1"',
  ),
  check("a policy allows the update of a quota's usage", create(`${CORE}/secrets`, 'a')),
  check('a policy denies it', create(`${CORE}/secrets`, 'b')),
  check('a dry run does not update the quota', dryRun(create(`${CORE}/secrets`, 'b'))),
];

const costly = { expression: 'true', messageExpression: 'string(object.data.a.contains(object.data.a))' };
const messages: Step[] = [
  ...validating('messages', rule(['configmaps']), 'true', { validations: Array(13).fill(costly) }),
  check('unused messages within the budget', create(`${CORE}/configmaps`, 'a', { data: { a: 'x'.repeat(8000) } })),
  check('unused messages beyond it', create(`${CORE}/configmaps`, 'b', { data: { a: 'x'.repeat(9000) } })),
];

const exec = get(`${NAMESPACES}/gone/pods/p/exec?command=date&stdout=true`);
const connections: Step[] = [
  ...namespace('gone'),
  pod('p', {}, {}, 'gone'),
  remove(`${NAMESPACES}/gone`),
  settled({ ...create(`${NAMESPACES}/gone/finalize`, 'gone'), method: 'PUT' }),
  check('the namespace is gone', get(`${NAMESPACES}/gone`)),
  check('a connection is admitted without its namespace', exec),
  ...validating('exec', rule(['pods/exec'], ['CONNECT']), 'true'),
  check('but not under a policy', exec),
];

export const indirect: Scenario = { steps: [...quotaUsage, ...messages, ...connections] };

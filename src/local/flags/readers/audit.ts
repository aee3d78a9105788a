import { AUDIT_FORMATS, AUDIT_MODES } from '../../../apiserver/config/audit/backend.ts';
import { parseAuditPolicy } from '../../../apiserver/config/audit/policy.ts';
import { readChecked } from '../../files/files.ts';
import { connectionOf } from '../../kubeconfig/webhook.ts';
import { UsageError } from '../../usage.ts';
import { alias, type Flag, type FlagGroup, flagGroup, type ParsedFlags, type Settings } from '../group.ts';
import { bool, converted, duration, file, integer, oneOf, string } from '../values.ts';

type Backend = 'audit-log' | 'audit-webhook';
type FlagValues = ParsedFlags['values'];

/** The flags that the log and the webhook both have. */
const backendFlags = (prefix: Backend, batchSize: string, batchWait: string): Record<string, Flag> => ({
  [`${prefix}-mode`]: {
    type: oneOf(...AUDIT_MODES),
    default: 'batch',
    help: 'blocking: a request waits for its events; blocking-strict: it also fails if RequestReceived is not delivered',
  },
  [`${prefix}-version`]: { type: oneOf('audit.k8s.io/v1'), help: 'version of the events' },
  [`${prefix}-batch-buffer-size`]: { type: integer(1), default: '10000', help: 'most events that wait to be sent' },
  [`${prefix}-batch-max-size`]: { type: integer(1), default: batchSize, help: 'most events in a batch' },
  [`${prefix}-batch-max-wait`]: { type: duration, default: batchWait, help: 'how long a batch collects events' },
  [`${prefix}-truncate-enabled`]: { type: bool, default: 'false', help: 'apply the next two limits' },
  [`${prefix}-truncate-max-event-size`]: {
    type: integer(1),
    default: '102400',
    help: 'bytes above which an event loses its bodies, or is dropped if that is not enough',
  },
  [`${prefix}-truncate-max-batch-size`]: {
    type: integer(1),
    default: '10485760',
    help: prefix === 'audit-log' ? 'upper bound for the event size' : 'bytes above which a batch is split',
  },
});

function backendSettings(prefix: Backend, values: FlagValues): Settings {
  const maxEventBytes = Number(values[`${prefix}-truncate-max-event-size`]);
  const maxBatchBytes = Number(values[`${prefix}-truncate-max-batch-size`]);
  if (maxEventBytes > maxBatchBytes)
    throw new UsageError(`--${prefix}-truncate-max-event-size must not exceed --${prefix}-truncate-max-batch-size.`);
  return {
    mode: values[`${prefix}-mode`],
    bufferSize: values[`${prefix}-batch-buffer-size`],
    maxSize: values[`${prefix}-batch-max-size`],
    maxWaitMilliseconds: values[`${prefix}-batch-max-wait`],
    ...(values[`${prefix}-truncate-enabled`] === true && { truncate: { maxEventBytes, maxBatchBytes } }),
  };
}

/** Events are logged unless only a webhook is configured. */
export const wantsAuditLog = ({ values }: ParsedFlags): boolean =>
  values['audit-log-path'] !== undefined || values['audit-webhook-config-file'] === undefined;

/** Empty without a webhook. Throws UsageError. */
function auditWebhookOf(values: FlagValues): Settings {
  const path = values['audit-webhook-config-file'];
  if (typeof path !== 'string') return {};
  const auditWebhook = {
    connection: connectionOf('audit webhook configuration', path),
    initialBackoffMilliseconds: values['audit-webhook-initial-backoff'],
    ...backendSettings('audit-webhook', values),
  };
  return { auditWebhook };
}

export const auditPolicyFlags = flagGroup(
  { 'audit-policy-file': { type: file, help: 'audit.k8s.io/v1 Policy; without one nothing is audited' } },
  (values) => ({ auditPolicy: readChecked('audit policy', values['audit-policy-file'], parseAuditPolicy) }),
);

export const auditDestinationFlags = flagGroup(
  {
    'audit-log-path': {
      type: converted(string('FILE'), (text) => (text === '-' ? text : file.read(text))),
      help: 'log file (start only), or - for standard output or Workers Logs; by default audit.log in the data folder, or no log if there is a webhook',
    },
    'audit-webhook-config-file': { type: file, help: 'kubeconfig of the webhook that receives events' },
    'audit-webhook-initial-backoff': { type: duration, default: '1s', help: 'pause before the first retry' },
    'audit-webhook-batch-initial-backoff': alias(duration, 'audit-webhook-initial-backoff'),
    ...backendFlags('audit-webhook', '400', '2s'),
  },
  (values, parsed) => ({
    auditLog: wantsAuditLog(parsed),
    auditWebhook: parsed.given['audit-webhook-config-file'] === '' ? null : undefined,
    ...auditWebhookOf(values),
  }),
);

const logFlags = flagGroup(
  {
    'audit-log-format': { type: oneOf(...AUDIT_FORMATS), default: 'json', help: 'format of a line' },
    ...backendFlags('audit-log', '10000', '50ms'),
  },
  (values) => ({ auditLogOptions: { format: values['audit-log-format'], ...backendSettings('audit-log', values) } }),
);

export const auditFileFlags = flagGroup({
  'audit-log-maxsize': { type: integer(0), default: '100', help: 'MiB at which FILE is rotated to FILE.1; 0 is never' },
  'audit-log-maxbackup': { type: integer(0), default: '10', help: 'rotated logs to keep; 0 is all' },
  'audit-log-maxage': { type: integer(0), default: '0', help: 'days to keep a rotated log; 0 is no limit' },
  'audit-log-compress': { type: bool, default: 'false', help: 'gzip rotated logs' },
});

export const auditFlags: readonly FlagGroup[] = [auditPolicyFlags, auditDestinationFlags, logFlags, auditFileFlags];

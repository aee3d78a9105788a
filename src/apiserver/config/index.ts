import * as v from 'valibot';
import { shardsFault } from '../../keyspace/shared/shards.ts';
import { withGates } from '../../machinery/api/features.ts';
import { INGRESS_MODES } from '../../machinery/meta/ingress.ts';
import {
  DEFAULT_COMPACTION_SECONDS,
  MAX_QUOTA_BYTES,
  MIN_QUOTA_BYTES,
} from '../../protocol/groups/replica-settings.ts';
import { loopNames } from '../../protocol/services/control-loops.ts';
import { bounded } from '../../util/work-meter.ts';
import { settingsFault, settingsSchema } from './admission/configuration.ts';
import { choiceFault } from './admission/order.ts';
import { auditLogSchema } from './audit/backend.ts';
import { parseAuditPolicy } from './audit/policy.ts';
import { auditWebhookSchema } from './audit/webhook.ts';
import { authenticationSchema } from './authn/configuration.ts';
import { authenticationFaults } from './authn/jwt.ts';
import { parseTokenFile } from './authn/token-file.ts';
import { authorizationFaults, authorizationSchema } from './authz/configuration.ts';
import { gateFields, gateFieldsError } from './fields/gates.ts';
import { checkedBy, keyFields } from './fields/keys.ts';
import { lifecycleFields } from './fields/lifecycle.ts';
import { metricFields } from './fields/metrics.ts';
import { networkFields, nodePortError } from './fields/network.ts';
import { nonNegative, positive } from './fields/numbers.ts';
import { requestFields } from './fields/requests.ts';
import { workloadFields } from './fields/workloads.ts';
import type { Restrictions } from './restrictions.ts';
import { issuersOf } from './service-accounts.ts';
import { parseJsonText, textReadBy } from './text.ts';

export { SERVICE_ACCOUNT_ISSUER } from './fields/keys.ts';

const replicaIds = v.pipe(v.array(positive), v.minLength(1));

const shardsSchema = v.pipe(
  v.array(v.object({ name: v.string(), resources: v.array(v.string()), replicas: replicaIds })),
  checkedBy((shards) => shardsFault(shards)),
);

const fields = v.object({
  tenant: v.object({
    /** Permanent id; part of every storage name. */
    uid: v.pipe(v.string(), v.regex(/^[a-z0-9-]{1,63}$/)),
    /** See `originalUidOf`. */
    originalUid: v.optional(v.string()),
    name: v.string(),
    /** Ids of the first replicas of shard `main`, for example [1, 2, 3]. */
    replicas: replicaIds,
    /**
     * Whether all replicas run on one machine, where all that they do takes the time of the others: a majority is told of a
     * change at once, the others a moment later, and the leader serves what any replica may.
     */
    together: v.optional(v.boolean(), false),
    /** Set by `gunwale start` and `dev`, whose isolates start with the process and whose keys are in a data folder. */
    local: v.optional(v.boolean()),
    /** Shards beside `main`; they stay as they were made. */
    shards: v.optional(shardsSchema, []),
  }),
  /** PEM certificates that client certificates chain to. */
  clientCA: v.optional(v.string(), ''),
  /**
   * Whether the certificate in `request.cf` proves an identity. The edge checks possession of its key, but a Worker with a
   * service binding to this one can set `cf` freely. Stored settings default to false.
   */
  edgeClientCertificates: v.optional(v.boolean(), true),
  /** PEM certificates that clients should trust for this server (published as kube-root-ca.crt). */
  serverCA: v.optional(v.string(), ''),
  /** Static token file: CSV lines `token,user,uid,"group1,group2"`. */
  staticTokens: textReadBy(parseTokenFile),
  ...requestFields,
  ...keyFields,
  ...networkFields,
  ...gateFields,
  ...metricFields,
  ...lifecycleFields,
  ...workloadFields,
  securePort: v.optional(v.number(), 6443),
  /** Flags that the server was started with, for `/flagz`. */
  flags: v.optional(v.record(v.string(), v.string()), {}),
  /** Which controller-manager loops run: the server's own are always on. */
  controlLoops: v.optional(v.union([v.picklist(['all', 'none']), v.array(v.picklist(loopNames))]), 'all'),
  /** Requests served side by side in an isolate, together the seats of priority and fairness. */
  maxRequestsInflight: v.optional(nonNegative, 400),
  maxMutatingRequestsInflight: v.optional(nonNegative, 200),
  /** Text of the audit policy file (audit.k8s.io/v1 Policy); empty: nothing is audited. */
  auditPolicy: textReadBy(parseAuditPolicy),
  /** Whether audit events are logged, a JSON line each. */
  auditLog: v.optional(v.boolean(), true),
  auditLogOptions: v.optional(auditLogSchema, {}),
  /** A webhook that audit events go to; null removes a stored one. */
  auditWebhook: v.exactOptional(v.nullable(auditWebhookSchema)),
  /** The cluster calls no address but its audit webhook. For copies, whose objects name another cluster's servers. */
  offline: v.optional(v.boolean(), false),
  /** Who may open the Ingresses of class `gunwale`: nobody, the holders of a link, or everyone. */
  ingress: v.optional(v.picklist(INGRESS_MODES), 'off'),
  /** Whether a start or a change of settings creates the missing CRDs of Gateway API. */
  gatewayApi: v.optional(v.boolean(), false),
  /** Where Services are reached that webhooks name, by `namespace/name` or `namespace/name:port`: `host:port`. */
  serviceRoutes: v.optional(v.record(v.string(), v.string()), {}),
  /**
   * Whether answers without a compression say so. `wrangler dev` compresses those that do not, and so holds back what is
   * streamed until its end.
   */
  explicitIdentity: v.optional(v.boolean(), false),
  /** How long events are kept; 0: forever. */
  eventTTLSeconds: v.optional(nonNegative, 3600),
  /** How long a shard keeps history for watches to resume and pages to stay consistent. */
  compactionIntervalSeconds: v.optional(positive, DEFAULT_COMPACTION_SECONDS),
  /** Size of a replica's database from which writes that grow it are refused. */
  storageQuotaBytes: v.optional(v.pipe(positive, v.minValue(MIN_QUOTA_BYTES)), MAX_QUOTA_BYTES),
  /** Admission plugins to turn on and off, by upstream's names. */
  admissionPlugins: v.optional(
    v.pipe(
      v.object({ enable: v.optional(v.array(v.string()), []), disable: v.optional(v.array(v.string()), []) }),
      v.check(
        (choice) => choiceFault(choice) === undefined,
        (issue) => choiceFault(issue.input) ?? '',
      ),
    ),
    { enable: [], disable: [] },
  ),
  /** Configuration of single admission plugins, by name, in upstream's formats. */
  admission: v.optional(settingsSchema, {}),
  /** Ways in besides certificates, the token file and the cluster's own tokens. */
  authentication: v.optional(authenticationSchema, {}),
  /** Who decides what users may do, in order. */
  authorization: v.optional(authorizationSchema, {}),
});

const schema = v.pipe(
  fields,
  v.rawCheck(({ dataset, addIssue }) => {
    if (!dataset.typed) return;
    const gateError = gateFieldsError(dataset.value);
    if (gateError !== undefined) addIssue({ message: gateError });
    const { admission, admissionPlugins, authentication, authorization } = dataset.value;
    const fault = settingsFault(admission, admissionPlugins.enable);
    if (fault !== undefined) addIssue({ message: `admission: ${fault}` });
    const portError = nodePortError(dataset.value.serviceNodePortRange, dataset.value.kubernetesServiceNodePort);
    if (portError !== undefined) addIssue({ message: `kubernetesServiceNodePort: ${portError}` });
    const { jwt, anonymous } = authentication;
    const issuers = new Set(jwt.map(({ issuer }) => issuer.url));
    const ownIssuer = issuersOf(dataset.value).find((own) => issuers.has(own));
    const issuer = ownIssuer ?? dataset.value.serviceAccountIssuer;
    // One work meter for all expressions, which also bounds their compiled size.
    const faults = bounded(
      () =>
        withGates(dataset.value, () => [
          ...authenticationFaults(jwt, anonymous, issuer).map((fault) => `authentication.${fault}`),
          ...authorizationFaults(authorization.authorizers).map((fault) => `authorization.${fault}`),
        ]),
      ({ message }) => [`the expressions of authentication and authorization: ${message}`],
    );
    for (const message of faults) addIssue({ message });
  }),
  v.check(
    (config) => !config.priorityAndFairness || config.maxRequestsInflight + config.maxMutatingRequestsInflight > 0,
    '--max-requests-inflight and --max-mutating-requests-inflight can both be 0 only with --enable-priority-and-fairness=false',
  ),
);

export type Config = v.InferOutput<typeof schema> & Restrictions;

/** The fields that an operator may store as a cluster's settings. */
export const SETTING_NAMES: readonly string[] = Object.keys(fields.entries).filter((name) => name !== 'tenant');

export class ConfigError extends Error {
  /** The top-level field at fault, if its name is a plain word. */
  readonly field: string | undefined;

  constructor(path: string | null, reason: string) {
    // Checks across fields have no path of their own, and put it before the reason.
    const located = path === null ? reason : `${path}: ${reason}`;
    super(`configuration: ${located}`);
    this.field = /^(\w+)[.:]/.exec(located)?.[1];
  }
}

/** Reads a cluster's whole configuration. Throws with the path and the reason of the first fault. */
export function parseConfig(text: string): Config {
  const result = v.safeParse(schema, parseJsonText(text), { abortEarly: true });
  if (result.success) return result.output;
  const issue = result.issues[0];
  throw new ConfigError(v.getDotPath(issue), issue.message);
}

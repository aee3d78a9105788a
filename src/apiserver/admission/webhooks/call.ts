import type { Resource } from '../../../machinery/api/resource.ts';
import { CONDITIONS_BUDGET, Evaluator, withDecisions } from '../../../machinery/cel/expressions.ts';
import type { Decisions } from '../../../machinery/cel/library/authorizer.ts';
import type { Verdict } from '../../../machinery/cel/match-conditions.ts';
import { SIMULATED_WEBHOOK_LOG } from '../../../machinery/meta/simulation.ts';
import { spendOnTree } from '../../../machinery/meta/tree-size.ts';
import { badRequest, internalError, StatusError, timeout } from '../../../machinery/status/status.ts';
import { traitsOf } from '../../../protocol/cluster-traits.ts';
import { logLimited } from '../../../protocol/platform-errors.ts';
import { spend } from '../../../util/work-meter.ts';
import type { Attributes, RequestContext } from '../../context/context.ts';
import { callHook, SimulatedHookError } from '../../context/hook.ts';
import { credentialsFor } from '../../outbound/credentials.ts';
import { HookError } from '../../outbound/hook.ts';
import { refusal } from '../chain.ts';
import { askConditions } from '../conditions.ts';
import { matchRequest, type NamespaceReader } from '../matching/match.ts';
import { bindingsOf, conditionBindings, deciderOf } from '../policies/inputs.ts';
import { admissionWork, INVOCATION_STEPS } from '../policies/work.ts';
import { type Versioned, versioned } from '../versions.ts';
import { type Answer, InvalidReview, makeReview, readAnswer, reviewVersion } from './review.ts';
import { compiledConditions, type Webhook } from './webhook.ts';

/** A webhook could not be asked, or gave no answer to go by; its failure policy decides. */
export class CallFailure extends Error {
  readonly code: number;
  constructor(webhook: Webhook, reason: string, code: number) {
    super(`failed calling webhook ${JSON.stringify(webhook.name)}: ${reason}`);
    this.code = code;
  }
}

/** A webhook that is to be asked about a request, and what the request was matched as. */
export interface Invocation {
  webhook: Webhook;
  row: Resource;
}

const NO_VARIABLES = new Map();

/** Whether a webhook is to be asked. Throws 403 where its match conditions fail and its failure policy is Fail. */
export async function invocationOf(
  webhook: Webhook,
  attributes: Attributes,
  namespace: NamespaceReader,
  type: 'admit' | 'validating',
): Promise<Invocation | undefined> {
  if (webhook.match.rules.length === 0) return undefined;
  const row = await matchRequest(webhook.match, attributes, namespace);
  if (row === undefined || webhook.conditions.length === 0) return row && { webhook, row };
  const owner = { name: webhook.name, kind: 'webhook', type } as const;
  const decisions: Decisions = new Map();
  const objects = await versioned(attributes, row);
  const bindings = bindingsOf({ attributes, row, objects, params: undefined, namespace: undefined, decisions });
  const evaluate = (): Verdict => {
    spend(INVOCATION_STEPS);
    spendOnTree([objects.object ?? null, objects.old ?? null], 40);
    const evaluator = new Evaluator(conditionBindings(bindings, attributes, row), NO_VARIABLES, CONDITIONS_BUDGET);
    return askConditions(compiledConditions(webhook.conditions), evaluator, attributes, owner);
  };
  const verdict = await withDecisions(decisions, deciderOf(attributes.ctx), () =>
    admissionWork(attributes, evaluate, (error) => ({ error })),
  );
  if ('matches' in verdict && verdict.matches) return { webhook, row };
  if ('error' in verdict && !webhook.ignoresFailures) throw refusal(attributes, verdict.error);
  // the one counter that calls this half so
  const half = type === 'admit' ? type : 'validate';
  attributes.ctx.admissionMetrics.excluded({ ...owner, type: half, operation: attributes.operation });
  return undefined;
}

/** Throws 504 whatever the failure policy, or a client could skip a webhook by choosing a short timeout. */
function requireTimeLeft({ deadline = Infinity, now }: RequestContext): number {
  const left = deadline - now().getTime();
  if (left <= 0) throw timeout('request did not complete within requested timeout - context deadline exceeded');
  return left;
}

/** Asks a webhook. Throws {@link CallFailure}, and what refuses a request whatever the failure policy. */
export async function ask(
  { webhook, row }: Invocation,
  attributes: Attributes,
  objects: Versioned,
  mutating: boolean,
): Promise<Answer> {
  const { name } = webhook;
  if (attributes.dryRun && !webhook.takesDryRun)
    throw badRequest(`admission webhook ${JSON.stringify(name)} does not support dry run`);
  const version = reviewVersion(webhook.versions);
  if (version === undefined) {
    const why = 'webhook does not accept known AdmissionReview versions (v1, v1beta1)';
    throw new CallFailure(webhook, `could not create admission objects: ${why}`, 400);
  }
  const uid = crypto.randomUUID();
  const review = makeReview(version, uid, { attributes, row, ...objects });
  try {
    const settings = attributes.ctx.config.admission;
    const { credentials } = settings[mutating ? 'MutatingAdmissionWebhook' : 'ValidatingAdmissionWebhook'];
    const shown = credentialsFor(credentials, webhook.client);
    const { ctx } = attributes;
    const call = callHook(ctx, webhook.client, review, webhook.timeoutSeconds, shown, requireTimeLeft(ctx));
    const answered = await call.finally(() => requireTimeLeft(ctx));
    const answer = readAnswer(answered, version, uid, mutating);
    for (const [key, value] of Object.entries(answer.annotations)) attributes.ctx.annotate?.(`${name}/${key}`, value);
    attributes.ctx.warnings.push(...answer.warnings);
    return answer;
  } catch (error) {
    if (error instanceof SimulatedHookError) return skipSimulated(webhook, attributes, error);
    if (error instanceof HookError)
      throw new CallFailure(webhook, `failed to call webhook: ${error.message}`, error.code);
    if (error instanceof InvalidReview)
      throw new CallFailure(webhook, `received invalid webhook response: ${error.message}`, 503);
    throw error;
  }
}

/** Admits the request unchanged if the cluster has opted in. Throws {@link CallFailure} otherwise. */
function skipSimulated(webhook: Webhook, { ctx }: Attributes, { message, code }: SimulatedHookError): Answer {
  if (!ctx.config.skipSimulatedWebhooks) {
    // A controller's rejected write shows only in an event, so `gunwale run` looks for this line.
    if (!webhook.ignoresFailures && traitsOf(ctx.tenant).servedAtRoot)
      logLimited(SIMULATED_WEBHOOK_LOG, webhook.name, 'warn');
    const remedy = 'to skip such webhooks, use --skip-simulated-webhooks (the cluster setting skipSimulatedWebhooks)';
    throw new CallFailure(webhook, `${message}; ${remedy}`, code);
  }
  const warning = `skipped webhook ${JSON.stringify(webhook.name)}: ${message}`;
  if (!ctx.warnings.includes(warning)) ctx.warnings.push(warning);
  return { allowed: true, patch: '', patchType: '', result: undefined, annotations: {}, warnings: [] };
}

/** The refusal of a request by a webhook that answered. */
export class Denial extends StatusError {}

/** The refusal that a webhook's answer is. */
export function denial({ name }: Webhook, { result = {} }: Answer): Denial {
  const by = `admission webhook ${JSON.stringify(name)} denied the request`;
  const code = typeof result.code === 'number' ? result.code : 0;
  const message = result.message || result.reason;
  return new Denial({
    ...result,
    kind: 'Status',
    apiVersion: 'v1',
    metadata: (result.metadata as object | undefined) ?? {},
    status: 'Failure',
    message: message ? `${by}: ${message as string}` : `${by} without explanation`,
    code: Math.max(code, 400),
  } as StatusError['status']);
}

/** The refusal of a request because a webhook failed. */
export const failedClosed = (failure: CallFailure): StatusError => internalError(failure.message);

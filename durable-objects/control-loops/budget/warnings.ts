/** Tells a cluster's users, who may have no access to `system`, what is using up the controllers' allowance. */
import { CONTROLLERS_THROTTLED } from '../../../src/apiserver/tenants/conditions.ts';
import type { ControllerClient } from '../../../src/controllers/runtime/client.ts';
import { warn } from '../../../src/controllers/runtime/events.ts';
import type { StoredState } from '../stored-state.ts';
import type { Consumer } from './consumers.ts';
import type { Account, WriteBudget } from './write-budget.ts';

/** Of the burst. */
const THRESHOLD = 1 / 3;
/** Before the event expires. */
const REPEAT_MS = 50 * 60_000;
const component = 'controller-write-limit';
const PAYER: Consumer = { namespace: '', controller: component, name: '', priority: 'monitor', replaces: false };

interface Check {
  at: number;
  spent: number;
  wasThrottled: boolean;
}

function describe([namespace, controller, name]: readonly string[]): string {
  if (controller === undefined) return '';
  const place = namespace ? ` in namespace ${namespace}` : '';
  const object = name && !name.startsWith('#') ? `, most of all for ${name}` : '';
  return ` The top consumer is the ${controller} controller${place}${object}.`;
}

export class BudgetWarnings {
  readonly #budget: WriteBudget;
  readonly #clientFor: (account: Account) => ControllerClient;
  #last: Check | undefined;

  constructor(state: StoredState, budget: WriteBudget, clientFor: (account: Account) => ControllerClient) {
    [this.#budget, this.#clientFor] = [budget, clientFor];
    this.#last = state.part('budgetWarning', () => this.#last);
  }

  /** Warns while use is high and rising, and while work is held. */
  check(now: number): void {
    const [{ spent, isThrottled }, last] = [this.#budget, this.#last];
    if (last !== undefined && now < last.at + REPEAT_MS && (last.wasThrottled || !isThrottled)) return;
    this.#last = spent >= THRESHOLD || isThrottled ? { at: now, spent, wasThrottled: isThrottled } : undefined;
    if (isThrottled || spent >= (last?.spent ?? THRESHOLD)) this.#warn();
  }

  #warn(): void {
    const { isThrottled, limit, topConsumer } = this.#budget;
    const reason = isThrottled ? CONTROLLERS_THROTTLED : 'ControllersNearLimit';
    const message =
      `The controllers are using more than the cluster's limit of ${limit} writes an hour (spec.limits.controllerWritesPerHour), ` +
      `and the busiest ${isThrottled ? 'are' : 'will be'} throttled.${describe(topConsumer)} ` +
      'Reduce that work, or ask the operator to raise the limit.';
    const cluster = this.#clientFor(this.#budget.account(PAYER));
    for (const namespace of new Set([topConsumer[0] || 'default', 'default'])) {
      const subject = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace, namespace } };
      void warn(cluster, subject, { component, reason, message });
    }
  }
}

/**
 * An object's name says which cluster it belongs to. One that is started by its id, as by the dashboard's Data Studio, has
 * none for as long as it stays in memory. https://developers.cloudflare.com/durable-objects/api/id/#name
 */

import { DurableObject } from 'cloudflare:workers';
import { logLimited, NAMELESS } from '../src/protocol/platform-errors.ts';
import { backoff } from '../src/util/delay.ts';

/** The runtime gives up an alarm after six retries. */
const MAX_ALARM_RESETS = 3;
const FIRST_DELAY_MS = 15_000;
const MAX_DELAY_MS = 3_600_000;

/** By object id, the alarms in a row that found no name. A reset does not always count as a retry. */
const namelessAlarms = new Map<string, number>();

/** Reads and writes no data. An event resets it, so that the next one starts the object with its name. */
class Nameless extends DurableObject<unknown> {
  override async fetch(): Promise<Response> {
    return this.#reset();
  }

  async call(): Promise<never> {
    return this.#reset();
  }

  override webSocketMessage(): void {
    this.#reset();
  }

  override webSocketClose(): void {
    this.#reset();
  }

  override webSocketError(): void {
    this.#reset();
  }

  /**
   * After a reset the runtime repeats the alarm, with the name that was stored with it. An alarm that has none is
   * postponed instead, until a request has started the object properly.
   */
  override async alarm(info?: AlarmInvocationInfo): Promise<void> {
    const id = this.ctx.id.toString();
    const earlier = Math.max(namelessAlarms.get(id) ?? 0, info?.retryCount ?? 0);
    namelessAlarms.set(id, earlier + 1);
    if (earlier < MAX_ALARM_RESETS) this.#reset();
    logLimited('alarm', `object ${id} was started without its name, and its work waits for the next request`);
    const delay = backoff(FIRST_DELAY_MS, earlier - MAX_ALARM_RESETS, MAX_DELAY_MS);
    await this.ctx.storage.setAlarm(Date.now() + delay);
  }

  #reset(): never {
    this.ctx.abort(NAMELESS);
    throw new Error(NAMELESS);
  }
}

type ObjectClass<Env> = new (ctx: DurableObjectState, env: Env) => object;

/** The class to export: `Class`, whose constructor runs only if the object has its name. */
export function requiringName<Env, Class extends ObjectClass<Env>>(Class: Class & ObjectClass<Env>): Class {
  const Base: ObjectClass<Env> = Class;
  return class extends Base {
    // biome-ignore lint/correctness/noUnreachableSuper: it returns another object instead
    constructor(ctx: DurableObjectState, env: Env) {
      // biome-ignore lint/correctness/noConstructorReturn: the base class must not run
      if (ctx.id.name === undefined) return new Nameless(ctx, env);
      super(ctx, env);
      namelessAlarms.delete(ctx.id.toString());
    }
  } as Class;
}

/**
 * Outbox rows of the controllers that have no number in the log. Released replicas reject unknown numbers, so these rows are
 * stored as garbage collector items with a prefix. Released control loops discard them.
 */

import type { Operation, WorkItem } from '../storage/keyspace.ts';
import { CONTROLLERS, type Controller } from './control-loops.ts';

export interface ControllerItem {
  controller: Controller;
  subject: string;
  /** Milliseconds since 1970 before which it must not run. */
  notBefore: number;
}

/** The time is part of the row, because the control loops keep nothing in memory while they wait. */
export function controllerWork(controller: Controller, subject = '', notBefore = 0): WorkItem {
  return { loop: 'garbage-collector', item: `${controller}@${Math.ceil(notBefore / 1000)}:${subject}` };
}

/** A time long past, so that released loops run such a row like any other. */
export const URGENT = 1_000;

/** For a workload that has lost a pod. Replacing it may use the allowance for failover. */
export const urgentWork = (controller: Controller, subject: string): WorkItem =>
  controllerWork(controller, subject, URGENT);

/** Undefined for the work of other loops. */
export function parseControllerWork({ loop, item }: Pick<WorkItem, 'loop' | 'item'>): ControllerItem | undefined {
  const match = loop === 'garbage-collector' ? /^([a-z-]+)@(\d+):(.*)$/s.exec(item) : null;
  const controller = CONTROLLERS.find((name) => name === match?.[1]);
  return controller && { controller, subject: match![3]!, notBefore: Number(match![2]) * 1000 };
}

/** Adds work without a write: deleting a key that never exists changes no revision. */
export const enqueue = (work: WorkItem[]): Operation => ({ type: 'delete', key: '/gunwale/enqueue', work });

/** Reconciles what kube-apiserver reconciles when it starts, and catches up with changed settings. */
export const resyncOperation = (): Operation => enqueue([controllerWork('resync')]);

/** Any outbox row makes the leader notify the control loops, which ignored their work while the tenant was not serving. */
export const WAKE_LOOPS: WorkItem[] = [{ loop: 'namespace', item: 'default' }];

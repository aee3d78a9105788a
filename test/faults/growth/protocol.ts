/** What the search and its child process tell each other. */
import type { Schema } from '../../../src/machinery/api/schema.ts';

/** In a body, stands for the resourceVersion of the object that the path names. */
export const CURRENT_VERSION = '@version@';

/** One operation whose cost is measured. */
export interface Step {
  name: string;
  /**
   * By default an HTTP request. `settings` stores the body as the cluster's settings, `entry` stores it as a restore
   * stores an object line, and `upload` sends its lines as a snapshot file. `settle` runs the controllers.
   */
  action?: 'settings' | 'entry' | 'upload' | 'settle';
  method?: string;
  path?: string;
  headers?: Record<string, string>;
  body?: string | Uint8Array;
  /** The JSON body is sent as the protobuf message of this type. */
  protobuf?: { apiVersion: string; kind: string };
  /** The trial continues even if this step is refused. */
  optional?: boolean;
}

/** `screen` is cheap and counts garbage as memory. `memory` collects often, which distorts the CPU time. */
export type Mode = 'screen' | 'memory' | 'profile';

export interface Cost {
  /** 0 if the process was stopped. */
  status: number;
  cpuMs: number;
  bytes: number;
  /** Of `settle`: the most CPU time between two turns of the event loop. */
  stallMs?: number;
  /** Of `settle`: the controllers were still at work when their time was up. */
  isUnfinished?: boolean;
  /** The start of an error response. For `settle`, of one that refused a controller's write for its size. */
  error?: string;
  /** The functions that took most time. */
  hotSpot?: string;
}

export type Command =
  | { type: 'step'; step: Step; mode: Mode; stopAfterMs: number }
  | { type: 'reset' }
  | { type: 'calibrate' }
  | { type: 'facts' }
  | { type: 'selectedLabels' };

export type Labels = Record<string, string>;

export interface CelSignature {
  id: string;
  name: string;
  member: boolean;
  args: string[];
  result: string;
}

/** Tables that only the code under test has. */
export interface Facts {
  functions: CelSignature[];
  clusterSchema: Schema;
  /** Every setting that a tenant may store, with its default. */
  settings: Record<string, unknown>;
}

/** The code under test, in the child process. */
export interface Target {
  /** Does the client's part of a step, and returns the server's. */
  prepare(step: Step): () => Promise<Pick<Cost, 'status' | 'error'>>;
  /** Undoes all writes. */
  reset(): Promise<void>;
  facts?(): Facts;
  /** What the selectors in a new cluster's objects ask for. */
  selectedLabels?(): Promise<Labels>;
}

export const TOKENS = { admin: 'growth-admin', user: 'growth-user' } as const;
export const TOKEN_FILE: string = `${TOKENS.admin},admin,1,system:masters\n${TOKENS.user},user,2,writers`;
export const CLUSTER = '/clusters/growth';
export const SYSTEM = '/clusters/system';

export const isTooLarge = (error = ''): boolean =>
  /exceeded the limit of \d+ values|request is too large|Request entity too large|larger than max/.test(error);

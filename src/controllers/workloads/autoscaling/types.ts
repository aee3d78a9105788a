/** The parts of autoscaling/v2 that the controller reads. The API has validated them. */
import type { JsonObject } from '../../../machinery/api/object.ts';

export type Reference = { apiVersion?: string; kind: string; name: string };
export type MetricId = { name: string; selector?: JsonObject };
type Target = { type: string; value?: string; averageValue?: string; averageUtilization?: number };
export type ResourceSource = { name: string; container?: string; target: Target };
export type CustomSource = { metric: MetricId; target: Target; describedObject?: Reference };

export interface MetricSpec {
  type: string;
  resource?: ResourceSource;
  containerResource?: ResourceSource;
  pods?: CustomSource;
  object?: CustomSource;
  external?: CustomSource;
}

export interface Policy {
  type: string;
  value: number;
  periodSeconds: number;
}

export interface Rules {
  stabilizationWindowSeconds?: number;
  selectPolicy?: string;
  policies?: Policy[];
  tolerance?: string;
}

export interface Spec {
  scaleTargetRef: Reference;
  minReplicas?: number;
  maxReplicas: number;
  metrics?: MetricSpec[];
  behavior?: { scaleUp?: Rules; scaleDown?: Rules };
}

export type Condition = { type: string; status: 'True' | 'False'; reason: string; message: string };

export const conditionOf = (type: string, holds: boolean, reason: string, message: string): Condition => ({
  type,
  status: holds ? 'True' : 'False',
  reason,
  message,
});

export const SYNC_PERIOD_MS = 15_000;

/** A metric that cannot be read or used. The message is shown to the user. */
export class MetricError extends Error {}

/** Prefixes the message of a {@link MetricError}, and rethrows any error. */
export const prefixed =
  (prefix: string) =>
  (error: unknown): never => {
    throw error instanceof MetricError ? new MetricError(`${prefix}${error.message}`) : error;
  };

/** What scenarios are made of. */
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { NS, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';

export type Action = (cluster: Cluster) => Promise<unknown>;

export interface Scenario {
  settings?: object;
  /** The controllers settle after each step. A number is how long they wait before they write, in milliseconds. */
  steps: (Action | number)[][];
}

export const MINUTE = 60_000;
export const CLAIMS = `${NS}/persistentvolumeclaims`;
export const VOLUMES = '/api/v1/persistentvolumes';
export const STORAGE = '/apis/storage.k8s.io/v1';

export const create =
  (path: string, name: string, fields: JsonObject = {}, metadata: JsonObject = {}): Action =>
  ({ api }) =>
    api.create(path, { ...fields, metadata: { name, ...metadata } });

export const patch =
  (path: string, change: JsonObject): Action =>
  ({ api }) =>
    api.mergePatch(path, change);

export const remove =
  (path: string, options: JsonObject = {}): Action =>
  ({ api }) =>
    api.delete(path, options);

export const pod = (name: string, spec: JsonObject = {}, metadata: JsonObject = {}): Action =>
  create(PODS, name, { spec: { containers: [{ name: 'c', image: 'i' }], ...spec } }, metadata);

export const setPhase = (name: string, phase: string): Action => patch(`${PODS}/${name}/status`, { status: { phase } });

const accessModes = ['ReadWriteOnce'];
export const CLAIM = { spec: { accessModes, resources: { requests: { storage: '1Gi' } } } };
export const VOLUME = {
  spec: { accessModes, capacity: { storage: '1Gi' }, csi: { driver: 'disk.example.com', volumeHandle: 'h' } },
};

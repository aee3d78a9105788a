import type { Cluster } from './support.ts';

export const NS = '/api/v1/namespaces/default';
export const PODS = `${NS}/pods`;
export const NODES = '/api/v1/nodes';

export const createPod = (cluster: Cluster, name: string, spec: object = {}, metadata: object = {}) =>
  cluster.api.create(PODS, {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, ...metadata },
    spec: { containers: [{ name: 'c', image: 'i' }], ...spec },
  });

export const createNode = (cluster: Cluster, name: string) =>
  cluster.api.create(NODES, { apiVersion: 'v1', kind: 'Node', metadata: { name } });

export const createService = (cluster: Cluster, name: string, spec: object = {}) =>
  cluster.api.create(`${NS}/services`, {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name },
    spec: { ports: [{ port: 80 }], ...spec },
  });

export const NOW = { gracePeriodSeconds: 0 };

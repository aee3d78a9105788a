// A thread that lists a collection over and over, from many connections, until it is told to stop.
import { Agent, request } from 'node:https';
import { URL } from 'node:url';
import { parentPort, workerData } from 'node:worker_threads';
import { connectionOf } from '../e2e/api.ts';

/** What the thread is to do. */
export interface Flood {
  kubeconfig: string;
  path: string;
  /** Impersonated. */
  user?: string;
  authorization?: string | undefined;
  connections: number;
}

/** What it has seen: whole answers by status code. */
export type Answers = Record<string, number>;

const { kubeconfig, path, user, authorization, connections } = workerData as Flood;
const { server, tls } = connectionOf(kubeconfig);
const agent = new Agent({ ...tls, keepAlive: true, maxSockets: connections });
const answers: Answers = {};
let stopped = false;

parentPort?.once('message', () => {
  stopped = true;
});
await Promise.all(Array.from({ length: connections }, listUntilStopped));
parentPort?.postMessage(answers);
agent.destroy();

async function listUntilStopped(): Promise<void> {
  while (!stopped) {
    const code = await list();
    answers[code] = (answers[code] ?? 0) + 1;
  }
}

function list(): Promise<number> {
  return new Promise((resolve, reject) => {
    const headers = {
      Accept: 'application/json',
      ...(user && { 'Impersonate-User': user }),
      ...(authorization && { authorization }),
    };
    const outgoing = request(new URL(path, server), { agent, headers }, (incoming) => {
      incoming.on('end', () => resolve(incoming.statusCode ?? 0));
      incoming.on('error', reject);
      incoming.resume();
    });
    outgoing.on('error', reject);
    outgoing.end();
  });
}

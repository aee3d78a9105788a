/**
 * Ends a node's containers as the kubelet would for a deleted pod: the preStop hook, the stop signal, the grace period,
 * and sidecars last. The kubelet has exited by then, so the pods stay as they are, and run again at the next start.
 */
import { readFile } from 'node:fs/promises';
import { get } from 'node:http';
import { get as getSecurely } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { lastingContainersOf } from '../../apiserver/admission/pods.ts';
import { writePrivately } from '../../local/files/files.ts';
import { at, mapOf, objects, text, texts } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import type { ContainerRuntime, RunningContainer } from './cri.ts';

const DEFAULT_GRACE_SECONDS = 30;
/** The kubelet leaves a container this long after its hook, even if the grace period is over. */
const MIN_SIGNAL_SECONDS = 2;
const CONTAINER_RECORDS = '/var/lib/containerd/io.containerd.grpc.v1.cri/containers';

export interface ShutdownOptions {
  runtime: ContainerRuntime;
  /** The node's pods. A container of another pod gets the default grace period. */
  pods: readonly KubeObject[];
  /** Shortens longer grace periods. */
  limitSeconds: number;
  warn(message: string): void;
  recordFolder?: string;
}

/** As the kubelet, it neither verifies a certificate nor looks at the status. */
function callHook(action: JsonObject, container: JsonObject, podAddress: string, signal: AbortSignal): Promise<void> {
  const named = objects(container.ports).find(({ name }) => name === action.port);
  const options = {
    host: text(action.host) || podAddress,
    port: Number(named?.containerPort ?? action.port),
    path: text(action.path).replace(/^\/?/, '/'),
    headers: Object.fromEntries(objects(action.httpHeaders).map(({ name, value }) => [text(name), text(value)])),
    rejectUnauthorized: false,
    signal,
  };
  return new Promise((resolve, reject) => {
    const request = (action.scheme === 'HTTPS' ? getSecurely : get)(options, (response) =>
      response.on('close', resolve).on('error', reject).resume(),
    );
    request.on('error', reject);
  });
}

class PodShutdown {
  readonly #options: ShutdownOptions;
  readonly #pod: KubeObject | undefined;
  readonly #spec: JsonObject;
  readonly #graceSeconds: number;
  readonly #deadline: number;

  constructor(options: ShutdownOptions, uid: string) {
    this.#options = options;
    this.#pod = options.pods.find(({ metadata }) => metadata.uid === uid);
    this.#spec = mapOf(this.#pod?.spec);
    this.#graceSeconds = Number(this.#spec.terminationGracePeriodSeconds ?? DEFAULT_GRACE_SECONDS);
    this.#deadline = performance.now() + Math.min(this.#graceSeconds, options.limitSeconds) * 1000;
  }

  get #secondsLeft(): number {
    return Math.max(0, Math.ceil((this.#deadline - performance.now()) / 1000));
  }

  get #title(): string {
    return this.#pod ? `pod ${this.#pod.metadata.namespace}/${this.#pod.metadata.name}` : 'a pod';
  }

  /** All hooks begin at once. Each sidecar gets its signal when the containers after it have ended. */
  async run(running: readonly RunningContainer[]): Promise<void> {
    const sidecars = objects(this.#spec.initContainers)
      .filter(({ restartPolicy }) => restartPolicy === 'Always')
      .flatMap((sidecar) => running.filter(({ name }) => name === sidecar.name));
    const others = running.filter((container) => !sidecars.includes(container));
    let ended: Promise<unknown> = Promise.all(others.map((container) => this.#stop(container)));
    for (const sidecar of sidecars.toReversed()) ended = this.#stop(sidecar, ended);
    await ended;
    const { limitSeconds, warn } = this.#options;
    if (this.#secondsLeft === 0 && this.#graceSeconds > limitSeconds)
      warn(`${this.#title} was killed after ${limitSeconds} s of its grace period, which is the limit of a stop.`);
  }

  async #stop({ id, name }: RunningContainer, turn?: Promise<unknown>): Promise<void> {
    const { runtime, warn } = this.#options;
    const stop = async (): Promise<void> => {
      // A hook's output is the pod's own, and stays out of the host's log.
      await this.#runHook(id, name).catch(() =>
        warn(`the preStop hook of container ${name} in ${this.#title} failed.`),
      );
      await turn;
      await runtime.stop(id, Math.max(MIN_SIGNAL_SECONDS, this.#secondsLeft));
    };
    await this.#withoutSuccess(id, stop).catch(({ message }: Error) =>
      warn(`stopping container ${name} in ${this.#title} failed: ${message}`),
    );
  }

  async #runHook(id: string, name: string): Promise<void> {
    const container = lastingContainersOf(this.#spec).find((one) => one.name === name) ?? {};
    const { exec, httpGet, sleep: pause } = mapOf(at(container, 'lifecycle', 'preStop'));
    const seconds = this.#secondsLeft;
    if (seconds === 0) return;
    if (exec) await this.#options.runtime.exec(id, texts(at(exec, 'command')), seconds);
    if (pause) await sleep(Math.min(Number(at(pause, 'seconds')), seconds) * 1000);
    if (httpGet) {
      const address = text(at(this.#pod, 'status', 'podIP'));
      await callHook(mapOf(httpGet), container, address, AbortSignal.timeout(seconds * 1000));
    }
  }

  /**
   * A Job's container that exits with 0 at its hook or the signal has not done its work. With the record of a running
   * container, containerd reports it as lost at the next start, as after a reboot.
   */
  async #withoutSuccess(id: string, stop: () => Promise<unknown>): Promise<void> {
    if (this.#spec.restartPolicy === 'Always') return void (await stop());
    const path = `${this.#options.recordFolder ?? CONTAINER_RECORDS}/${id}/status`;
    const record = await readFile(path, 'utf8').catch(() => undefined);
    await stop();
    if (record !== undefined) writePrivately(path, record, { flush: true });
  }
}

export async function stopPods(options: ShutdownOptions): Promise<void> {
  const byPod = Map.groupBy(await options.runtime.running(), ({ podUid }) => podUid);
  await Promise.all([...byPod].map(([uid, containers]) => new PodShutdown(options, uid).run(containers)));
}

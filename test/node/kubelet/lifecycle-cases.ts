/** Pods that end, restart, are resized or are deleted. A command does on a real node what the annotations ask of a simulated one. */

import type { JsonObject as Spec } from '../../../src/machinery/api/object.ts';

export interface LifecycleCase {
  /** Annotations, without `gunwale.dev/`. */
  script?: Record<string, string>;
  spec: Spec;
  /** A strategic merge patch of the spec. */
  resize?: Spec;
  /** The options of a deletion. A finalizer keeps the last status. */
  deletion?: Spec;
}

/** Nothing listens there, in the node's own network namespace. */
const ABSENT_IMAGE = '127.0.0.1:1/absent:1';

/** `millicores` is what the node can allocate. */
export function lifecycleCases(image: string, millicores: number): Record<string, LifecycleCase> {
  const container = (name: string, line: string, rest: Spec = {}): Spec => ({
    name,
    image,
    command: ['sh', '-c', line],
    volumeMounts: [{ name: 'state', mountPath: '/state' }],
    ...rest,
  });
  const untilSignal = (code: number): string => `trap "exit ${code}" TERM; sleep 3600 & wait`;
  const server = (name: string, rest?: Spec): Spec => container(name, untilSignal(0), rest);
  const task = (name: string, code: number, rest?: Spec): Spec => container(name, `sleep 3; exit ${code}`, rest);
  // A real container would be ready for a moment at each restart.
  const neverReady = { readinessProbe: { exec: { command: ['true'] }, initialDelaySeconds: 3600 } };
  const crashing = (name: string, code: number, rest?: Spec): Spec => task(name, code, { ...neverReady, ...rest });
  const flaky = (name: string, code: number, then: string, rest?: Spec): Spec =>
    container(name, `echo >>/state/n; [ $(wc -l </state/n) -gt 2 ] || { sleep 2; exit ${code}; }; ${then}`, rest);
  const pod = (restartPolicy: string, containers: Spec[], rest?: Spec): Spec => ({
    restartPolicy,
    containers,
    ...rest,
  });
  const fail = (code: number, rest: Record<string, string> = {}): Record<string, string> => ({
    simulate: 'fail',
    'simulate-exit-code': String(code),
    ...rest,
  });
  const only = (name: string): Record<string, string> => ({ 'simulate-container': name });
  const twice = { 'simulate-failures': '2' };
  const rule = (action: string, operator: string, ...values: number[]): Spec => ({
    restartPolicy: 'Never',
    restartPolicyRules: [{ action, exitCodes: { operator, values } }],
  });
  const sleeps = (hook: string, seconds: number): Spec => ({ lifecycle: { [hook]: { sleep: { seconds } } } });
  const sidecar = { restartPolicy: 'Always' };
  const amounts = (cpu: string, memory: string, limit = '64Mi'): Spec => ({
    resources: { requests: { cpu, memory }, limits: { memory: limit } },
  });
  const small = amounts('20m', '32Mi');
  const restartsFor = (resourceName: string): Spec => ({
    resizePolicy: [{ resourceName, restartPolicy: 'RestartContainer' }],
  });
  const resized = (resources: Spec): Spec => ({ containers: [{ name: 'c', ...resources }] });
  const most = `${Math.round(millicores * 0.55)}m`;
  const hungry = container('c', 'sleep 3; exec tail /dev/zero', small);
  return {
    'exit-code': { script: fail(42), spec: pod('Never', [task('c', 42)]) },
    'exit-of-one': { script: fail(42, only('d')), spec: pod('Never', [task('c', 0), task('d', 42)]) },
    'exit-of-init': {
      script: fail(3, only('init')),
      spec: pod('Never', [task('c', 0)], { initContainers: [server('sidecar', sidecar), task('init', 3)] }),
    },
    'out-of-memory': { script: { simulate: 'oom' }, spec: pod('Never', [hungry]) },
    'pull-fails': { script: { simulate: 'fail-pull' }, spec: pod('Always', [server('c', { image: ABSENT_IMAGE })]) },
    'pull-never': {
      script: { simulate: 'fail-pull' },
      spec: pod('Always', [server('c', { image: ABSENT_IMAGE, imagePullPolicy: 'Never' })]),
    },
    'init-hangs': {
      script: { simulate: 'run', ...only('init') },
      spec: pod('Never', [task('c', 0)], { initContainers: [server('init')] }),
    },
    'crash-loop': { script: fail(2), spec: pod('Always', [crashing('c', 2)]) },
    'crash-of-init': {
      script: fail(3, only('init')),
      spec: pod('Always', [server('c')], { initContainers: [task('init', 3)] }),
    },
    'retry-task': { script: fail(7, twice), spec: pod('OnFailure', [flaky('c', 7, 'true')]) },
    'retry-server': { script: fail(7, twice), spec: pod('Always', [flaky('c', 7, untilSignal(0))]) },
    'retry-init': {
      script: fail(7, { ...twice, ...only('init') }),
      spec: pod('Always', [server('c')], { initContainers: [flaky('init', 7, 'true')] }),
    },
    'policy-always-in-task': { spec: pod('Never', [task('c', 0), server('proxy', sidecar)]) },
    'policy-never-in-server': {
      script: fail(5, only('d')),
      spec: pod('Always', [server('c'), task('d', 5, { restartPolicy: 'Never' })]),
    },
    'policy-never-alone': { script: fail(5), spec: pod('Always', [task('c', 5, { restartPolicy: 'Never' })]) },
    'policy-never-of-init': {
      script: fail(5, only('init')),
      spec: pod('Always', [server('c')], { initContainers: [task('init', 5, { restartPolicy: 'Never' })] }),
    },
    'policy-on-failure': { script: fail(5), spec: pod('Never', [crashing('c', 5, { restartPolicy: 'OnFailure' })]) },
    'rule-matches': {
      script: fail(42, twice),
      spec: pod('Never', [flaky('c', 42, 'true', rule('Restart', 'In', 42))]),
    },
    'rule-misses': { script: fail(41), spec: pod('Never', [task('c', 41, rule('Restart', 'In', 42))]) },
    'rule-for-success': { spec: pod('Never', [crashing('c', 0, rule('Restart', 'NotIn', 1))]) },
    'rule-restarts-all': {
      script: fail(42, { ...twice, ...only('c'), 'simulate-duration': '2s' }),
      spec: pod('Always', [server('d'), flaky('c', 42, untilSignal(0), rule('RestartAllContainers', 'In', 42))], {
        initContainers: [container('init', 'true')],
      }),
    },
    'post-start-sleep': {
      spec: pod('Always', [server('c', sleeps('postStart', 95))], { terminationGracePeriodSeconds: 100 }),
    },
    'delete-server': { spec: pod('Always', [server('c')]), deletion: {} },
    'delete-task': {
      script: { simulate: 'run' },
      spec: pod('Never', [container('c', untilSignal(143))]),
      deletion: {},
    },
    'delete-crashing': { script: fail(2), spec: pod('Always', [container('c', 'exit 2', neverReady)]), deletion: {} },
    'delete-waiting': { spec: pod('Always', [server('c', { image: 'app:' })]), deletion: {} },
    'delete-pre-stop': { spec: pod('Always', [server('c', sleeps('preStop', 35))]), deletion: {} },
    'delete-pre-stop-of-sidecar': {
      spec: pod('Always', [server('c')], {
        initContainers: [server('sidecar', { ...sidecar, ...sleeps('preStop', 35) })],
      }),
      deletion: {},
    },
    'delete-short-grace': {
      spec: pod('Always', [server('c', sleeps('preStop', 60))]),
      deletion: { gracePeriodSeconds: 3 },
    },
    'resize-in-place': {
      spec: pod('Always', [server('c', { ...small, ...restartsFor('memory') })]),
      resize: resized(amounts('40m', '32Mi')),
    },
    'resize-restarts': {
      spec: pod('Always', [server('c', { ...small, ...restartsFor('memory') })]),
      resize: resized(amounts('20m', '48Mi')),
    },
    'resize-limit-restarts': {
      spec: pod('Always', [server('c', { ...small, ...restartsFor('memory') })]),
      resize: resized(amounts('20m', '32Mi', '96Mi')),
    },
    'resize-holder': { spec: pod('Always', [server('c', amounts(most, '32Mi'))]) },
    'resize-deferred': {
      spec: pod('Always', [server('c', { ...small, ...restartsFor('cpu') })]),
      resize: resized(amounts(most, '32Mi')),
    },
    'resize-pod': { spec: pod('Always', [server('c')], small), resize: amounts('40m', '48Mi') },
    'resize-pod-restarts': {
      spec: pod('Always', [server('c', restartsFor('memory')), server('d')], small),
      resize: amounts('20m', '32Mi', '96Mi'),
    },
    'resize-pod-deferred': { spec: pod('Always', [server('c')], small), resize: amounts(most, '32Mi') },
  };
}

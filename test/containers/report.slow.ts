/** The verdict of `cluster check` and of the Cluster's condition, for mistakes that only real containers show. */
import { beforeEach, expect, test } from 'vitest';
import { BUSYBOX_ARCHIVE } from './node-image.ts';
import { apply, cleanEngine, podOf, serviceOf, Workplace, webServer } from './support.ts';

const PORTS = { ports: [{ containerPort: 80 }] };
const service = (targetPort: number) => serviceOf('web', { ports: [{ port: 80, targetPort }] });

async function started() {
  const place = new Workplace();
  await place.serve('gunwale start --port=0 --replicas=1 --nodes 1 --ingress private');
  await place.run(`gunwale image load ${BUSYBOX_ARCHIVE}`);
  const condition = async (): Promise<string> => {
    const { status } = JSON.parse(await place.run('gunwale cluster get default -o json'));
    return status.conditions.find(({ type }: { type: string }) => type === 'WorkloadsFailing')?.message ?? '';
  };
  return { place, condition, check: () => place.start('gunwale cluster check default --timeout 3m').ended };
}

beforeEach(cleanEngine);

test('a URL and a webhook pass only if they answer, in the command and in the condition', async () => {
  const { place, condition, check } = await started();
  await place.run(
    `${apply(podOf('web', `sleep 3; ${webServer('page')}`, {}, PORTS), service(80))}
    kubectl create ingress web --class=gunwale --rule='/*=web:80'`,
  );
  expect(await check()).toMatchObject({ code: 0, stdout: expect.stringMatching(/^Ingress default\/web: \S+\n$/) });

  // No client has looked yet, so the controller has sent this request.
  await place.run(apply(service(8080)));
  await expect.poll(condition).toBe('1 Ingress is failing');
  expect(await check()).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/RequestFailed: \S+ gives 502: .*refused.*\n.*targetPort 8080, .* declare only 80\./),
  });
  await place.run(apply(service(80)));
  await expect.poll(condition).toBe('');

  // The pod does not speak TLS.
  const clientConfig = { service: { namespace: 'default', name: 'web', port: 80 } };
  await place.run(
    apply({
      apiVersion: 'admissionregistration.k8s.io/v1',
      kind: 'ValidatingWebhookConfiguration',
      metadata: { name: 'policy' },
      webhooks: [{ name: 'a.example.com', clientConfig, sideEffects: 'None', admissionReviewVersions: ['v1'] }],
    }),
  );
  await expect.poll(condition).toBe('1 webhook is failing');
  expect((await check()).stdout).toMatch(
    /^Not ready: ValidatingWebhookConfiguration policy .*\n {2}RequestFailed: .* 50[24]/,
  );
});

test('the condition follows a check that finds an application gone without any write', async () => {
  const { place, condition, check } = await started();
  const script = 'echo page >/tmp/index.html; httpd -f -p 80 -h /tmp & echo $! >/tmp/pid; sleep 1d';
  await place.run(
    `${apply(podOf('web', script), service(80))} kubectl create ingress web --class=gunwale --rule='/*=web:80'`,
  );
  expect((await check()).code).toBe(0);
  await place.run(`kubectl exec web -- sh -c 'kill $(cat /tmp/pid)'`);
  expect(await check()).toMatchObject({ code: 1, stdout: expect.stringContaining('gives 502') });
  await expect.poll(condition).toBe('1 Ingress is failing');
});

test("a kubelet's delays are waited for, and a wrong probe or a missing Secret is named", async () => {
  const { place, condition, check } = await started();
  const probed = (name: string, port: number, initialDelaySeconds: number) =>
    podOf(
      name,
      webServer('page'),
      {},
      { readinessProbe: { tcpSocket: { port }, initialDelaySeconds, periodSeconds: 2 } },
    );
  await place.run(apply(probed('soon', 80, 8), probed('late', 80, 3_000)));
  expect(await check()).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/^Waiting: Pod default\/late .*\n {2}its probes wait until \S+\n$/),
  });
  expect(await condition()).toBe('');

  const volumes = [{ name: 'data', secret: { secretName: 'absent' } }];
  const mounts = { volumeMounts: [{ name: 'data', mountPath: '/data' }] };
  await place.run(apply(probed('wrong', 81, 0), podOf('secret', 'sleep 1d', { volumes }, mounts)));
  await expect.poll(condition).toBe('2 workloads are failing');
  expect(await check()).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(
      /secret \(not ready\)\n {2}FailedMount: .*"absent" not found.*wrong \(not ready\)\n {2}Unhealthy: .*:81/s,
    ),
  });
});

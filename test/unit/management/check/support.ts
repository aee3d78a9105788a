/** A simulated cluster with its Cluster object, in which every report is compared with the condition. */
import { expect } from 'vitest';
import { formatReport } from '../../../../src/local/check.ts';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { countOf } from '../../../../src/management/check/findings.ts';
import { readReport } from '../../../../src/management/check/report.ts';
import { Host, type HostedLoops } from '../../controllers/hosted.ts';

export const CORE = '/api/v1/namespaces/default';
export const APPS = '/apis/apps/v1/namespaces/default';
const JOBS = '/apis/batch/v1/namespaces/default/jobs';

export const container = (rest: JsonObject = {}) => ({
  containers: [{ name: 'c', image: 'i', ports: [{ name: 'http', containerPort: 8080 }], ...rest }],
});

/** `{ '': 'fail', duration: '1m' }` gives gunwale.dev/simulate and gunwale.dev/simulate-duration. */
const simulating = (script: Record<string, string>) =>
  Object.fromEntries(Object.entries(script).map(([key, value]) => [`gunwale.dev/simulate${key && `-${key}`}`, value]));

export class Preview {
  readonly host: Host;
  readonly loops: HostedLoops;

  private constructor(host: Host, loops: HostedLoops) {
    [this.host, this.loops] = [host, loops];
  }

  static async start(settings: object = {}): Promise<Preview> {
    const host = await Host.start({ GUNWALE_INGRESS_DOMAIN: 'apps.example' });
    return new Preview(host, await host.create('shop', { settings: { simulatedNodes: 2, ...settings } }));
  }

  get api() {
    return this.loops.api;
  }

  deploy(name: string, pod: JsonObject = {}, script = {}, spec: JsonObject = {}, resource = 'deployments') {
    const labels = { app: name, tier: 'front' };
    const template = { metadata: { labels, annotations: simulating(script) }, spec: { ...container(), ...pod } };
    return this.api.create(`${APPS}/${resource}`, {
      metadata: { name },
      spec: { selector: { matchLabels: labels }, template, ...spec },
    });
  }

  job(name: string, pod: JsonObject = {}, script = {}, spec: JsonObject = {}) {
    const template = {
      metadata: { annotations: simulating(script) },
      spec: { ...container(), restartPolicy: 'Never', ...pod },
    };
    return this.api.create(JOBS, { metadata: { name }, spec: { template, ...spec } });
  }

  service(name: string, spec: JsonObject = {}) {
    return this.api.create(`${CORE}/services`, {
      metadata: { name },
      spec: { selector: { app: name }, ports: [{ port: 80, targetPort: 'http' }], ...spec },
    });
  }

  ingress(name: string, port: JsonObject = { number: 80 }, service = name) {
    return this.api.create('/apis/networking.k8s.io/v1/namespaces/default/ingresses', {
      metadata: { name },
      spec: { defaultBackend: { service: { name: service, port } } },
    });
  }

  /** The report after so many seconds, without its line on simulation. */
  async report(seconds = 10): Promise<string> {
    await this.loops.run(1000 * seconds);
    const report = await readReport((path) => this.loops.find(path));
    const failed = report.notReady.filter(({ starting }) => !starting);
    const condition = await this.host.condition('shop', 'WorkloadsFailing');
    expect(condition?.message ?? '', formatReport(report)).toBe(countOf(failed, 'failing'));
    return formatReport(report).replace(/Simulated: .*\n$/, '');
  }
}

/** The first line of a report. */
export const [WAITING, STARTING, FAILED] = [/^Waiting: /, /^Not ready: .*still starting\)/, /^Not ready: .*ready\)\n/];

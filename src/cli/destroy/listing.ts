/** The lists of what `gunwale destroy` deletes and what it leaves. */
import { oneLine } from '../../local/terminal.ts';
import { bindingOf, ownClasses, type Worker } from './worker.ts';

/** A label and its lines. One without lines is not printed. */
export type Row = [label: string, lines: string[]];

const LABEL_WIDTH = 17;
const DATA_BINDINGS = ['r2_bucket', 'vpc_service', 'service'];

export function formatRows(title: string, rows: Row[]): string {
  const lines = rows.flatMap(([label, values]) =>
    values.map((value, i) => `  ${(i === 0 ? label : '').padEnd(LABEL_WIDTH)}${oneLine(value)}\n`),
  );
  return lines.length === 0 ? '' : `${title}\n${lines.join('')}\n`;
}

const domainsOf = ({ domains, metadata: { domain } }: Worker): string[] => domains ?? (domain ? [domain] : []);

const wildcardsOf = ({ metadata: { domain, wildcardZone, ingressDomain } }: Worker): string[] =>
  [wildcardZone && domain, ingressDomain].flatMap((host) => (host ? `*.${host}` : []));

const routesOf = (worker: Worker): string[] => worker.routes ?? wildcardsOf(worker).map((host) => `${host}/*`);

const joined = (values: string[]): string[] => (values.length > 0 ? [values.join(', ')] : []);

export function deletedRows(worker: Worker, addresses: string[], clusters: string[]): Row[] {
  const secrets = worker.bindings.filter(({ type }) => type === 'secret_text').map(({ name }) => name);
  const classes = ownClasses(worker).join(', ') || 'all';
  return [
    ['Worker', [`${worker.name}, with its versions, variables and console`]],
    ['Account', [worker.accountId]],
    ['Address', addresses],
    ['Custom domains', domainsOf(worker)],
    ['Routes', routesOf(worker)],
    ['Clusters', clusters],
    ['Durable Objects', [`${classes}, with all data of every cluster`]],
    ['Secrets', joined(secrets)],
  ];
}

/** `worker` is undefined if it was already gone, so that its bindings are unknown. */
export function leftRows(worker: Worker | undefined): Row[] {
  const always: Row[] = [
    ['Nodes', ['any agents and kubelets keep running, and so do their pods: stop them']],
    ['Logs', ['Workers Logs until they expire, and audit events that were delivered']],
  ];
  if (worker === undefined)
    return [
      ['If it had them', ['its R2 bucket, DNS records, certificates, VPC service and egress service']],
      ...always,
    ];
  const { bindings, metadata } = worker;
  const bound = (type: string): Worker['bindings'] => bindings.filter((binding) => binding.type === type);
  const egressUrl = bindingOf(worker, 'EGRESS_URL')?.text;
  const hasEgress = bindings.some(({ name }) => name.startsWith('EGRESS'));
  const wildcard = wildcardsOf(worker);
  const hosts = [...domainsOf(worker), ...wildcard];
  const other = bindings.filter(({ name, type }) => name === 'AUDIT_LOG' && !DATA_BINDINGS.includes(type));
  return [
    [
      'R2 bucket',
      bound('r2_bucket').map(
        ({ name, bucket_name = name }) =>
          `${bucket_name}, with its ${name === 'SNAPSHOTS' ? 'snapshots' : 'files'}; its storage is still billed`,
      ),
    ],
    [
      'DNS records',
      [
        ...domainsOf(worker).map((host) => `${host}: check in the dashboard that it went with the custom domain`),
        ...[...wildcard, ...(metadata.server ? [metadata.server] : [])].map((host) => `${host}, which you added`),
      ],
    ],
    ['Certificates', joined(hosts).map((names) => `${names}: delete them under SSL/TLS, Edge Certificates`)],
    ['VPC service', bound('vpc_service').map(({ name, service_id = name }) => `${service_id}, and its tunnel`)],
    ['Egress service', hasEgress ? [`${egressUrl || 'gunwale egress'}: stop it, and delete its key file`] : []],
    ['Bound services', [...bound('service'), ...other].map(({ name, service = name }) => service)],
    ...always,
  ];
}

/** What can be changed in Cloudflare's dashboard, and an upload would reset. */
import type { WranglerConfig } from '../../local/wrangler.ts';

interface Destination {
  enabled?: boolean | null;
  head_sampling_rate?: number | null;
  persist?: boolean | null;
  destinations?: string[] | null;
}

interface Observability extends Pick<Destination, 'enabled' | 'head_sampling_rate'> {
  logs?: Destination | null;
  traces?: Destination | null;
}

/** As Cloudflare's API returns them. */
export interface WorkerSettings {
  logpush?: boolean | null;
  tail_consumers?: { service: string; environment?: string | null }[] | null;
  placement?: { mode?: string; region?: string; host?: string; hostname?: string } | null;
  observability?: Observability | null;
  limits?: { cpu_ms?: number; subrequests?: number } | null;
}

export interface Route {
  pattern: string;
  zone_name?: string;
  zone_id?: string;
  custom_domain?: boolean;
  enabled?: boolean;
  previews_enabled?: boolean;
}

export const routesIn = ({ routes = [] }: WranglerConfig): Route[] =>
  routes.map((route) => (typeof route === 'string' ? { pattern: route } : (route as Route)));

/** Of an existing Worker. The last three are undefined if the login may not read them. */
export interface WorkerState {
  workersDev: boolean;
  workersDevUrl?: string | undefined;
  previewUrls: boolean;
  domains?: Route[] | undefined;
  routes?: Route[] | undefined;
  settings?: WorkerSettings | undefined;
}

export interface Dashboard {
  /** Whether the account has a workers.dev subdomain. */
  hasSubdomain: boolean;
  worker: WorkerState | undefined;
}

/** wrangler's configuration takes neither null nor the API's read-only fields. */
export function pick<T extends object>(from: T | null | undefined, ...names: (keyof T)[]): Partial<T> {
  return Object.fromEntries(names.flatMap((name) => (from?.[name] == null ? [] : [[name, from[name]]]))) as Partial<T>;
}

const DESTINATION = ['enabled', 'head_sampling_rate', 'persist', 'destinations'] as const;

/** Fills in what wrangler.toml does not set. Logs that were switched off stay off, and invocation logs never return. */
export function withDashboardSettings(config: WranglerConfig, settings: WorkerSettings | undefined): WranglerConfig {
  if (settings === undefined) return config;
  const own = config as WranglerConfig & WorkerSettings;
  const { logpush, tail_consumers: consumers, placement, observability: deployed, limits } = settings;
  const target = pick(placement, 'region', 'host', 'hostname');
  const kept = {
    ...(logpush && { logpush }),
    ...(consumers?.length && { tail_consumers: consumers.map((each) => pick(each, 'service', 'environment')) }),
    ...(Object.keys(target).length > 0 && { placement: target }),
    ...(placement?.mode === 'smart' && { placement: { mode: 'smart' } }),
  };
  const logsOff = (deployed?.logs?.enabled ?? deployed?.enabled) === false;
  const observability = {
    ...pick(deployed, 'head_sampling_rate'),
    ...(deployed?.traces && { traces: pick(deployed.traces, ...DESTINATION) }),
    ...own.observability,
    ...(deployed?.enabled === false && { enabled: false }),
    logs: { ...pick(deployed?.logs, ...DESTINATION), ...own.observability?.logs, ...(logsOff && { enabled: false }) },
  };
  const merged = {
    ...kept,
    ...own,
    ...(own.observability && { observability }),
    ...(limits?.subrequests && { limits: { subrequests: limits.subrequests, ...own.limits } }),
  };
  return merged;
}

/** What the upload changes, or may change, although no flag asks for it. */
export function dashboardNotes(config: WranglerConfig, worker: WorkerState | undefined): string[] {
  if (worker === undefined) return [];
  const published = routesIn(config);
  const unread = [
    worker.settings === undefined && 'Logpush, Tail Workers, placement and log settings',
    worker.domains === undefined && published.some((route) => route.custom_domain) && 'custom domains',
    worker.routes === undefined && published.some((route) => !route.custom_domain) && 'routes',
  ].filter(Boolean);
  const notes = unread.map(
    (what) => `the Worker's ${what} could not be read, so those from the dashboard are not kept.`,
  );
  const [before, after] = [worker.settings?.limits?.cpu_ms, (config as WorkerSettings).limits?.cpu_ms];
  if (before && after && before !== after)
    notes.push(`the Worker's CPU limit changes from ${before} to ${after} ms, which long watches need.`);
  return notes;
}

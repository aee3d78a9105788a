/** How an upload replaces running code, and the wait until it has. */
import type { WranglerConfig } from '../../local/wrangler.ts';
import { CODE_VERSION_PATH, type CodeVersionReport } from '../../protocol/code-version.ts';
import { ApiError, BlockedError, type Client, hasStatus, RequestError } from '../shared/client.ts';
import { say } from '../shared/output.ts';
import { isRejection, untilLive, type WaitFlags } from './provision.ts';

/** A replica that was just reset may miss a few requests. */
const RESTART_MS = 5_000;

type UpdateConfig = WranglerConfig & {
  durable_objects?: { code_update_strategy?: { mode: string } };
  unsafe?: { metadata?: object };
};

/** wrangler defers unless it is told otherwise. */
export const defersUpdates = (config: UpdateConfig): boolean =>
  config.durable_objects?.code_update_strategy?.mode !== 'immediate';

/** Whatever wrangler.toml says. It also ends the deferral of earlier uploads. */
export function withImmediateUpdate(config: UpdateConfig): UpdateConfig {
  const strategy = { code_update_strategy: { mode: 'immediate' } };
  const { durable_objects: objects, unsafe } = config;
  return {
    ...config,
    durable_objects: { ...objects, ...strategy },
    ...(unsafe?.metadata && {
      unsafe: { ...unsafe, metadata: { ...unsafe.metadata, code_update_strategy: undefined } },
    }),
  };
}

class Outdated extends RequestError {
  constructor(reason: string) {
    super(409, reason);
    this.message = reason;
  }
}

/**
 * Waits until the Worker and the replicas of `default` and `system` run `version`. Returns what could not be checked, and
 * throws UsageError at the timeout.
 */
export function awaitVersion(client: Client, version: string, flags: WaitFlags): Promise<string | undefined> {
  let tolerateAt: number | undefined;
  const attempt = async (): Promise<string | undefined> => {
    const report = await readReport(client);
    if (typeof report === 'string') return report;
    const { codeVersion, replicas } = report;
    if (codeVersion === undefined) return 'the Worker has no CF_VERSION_METADATA binding';
    if (codeVersion !== version) throw new Outdated(`the Worker still runs another version than ${version}`);
    const { current, outdated, unreachable } = replicas;
    const total = current + outdated + unreachable;
    if (outdated > 0)
      throw new Outdated(`${outdated} of ${total} replicas still run an earlier version than ${version}`);
    if (unreachable === 0) return undefined;
    const silent = `${unreachable} of ${total} replicas do not respond`;
    tolerateAt ??= Date.now() + Math.min(RESTART_MS, flags.timeoutMs / 2);
    if (Date.now() < tolerateAt) throw new Outdated(silent);
    return silent;
  };
  return untilLive(client, flags, attempt, (error) => error instanceof Outdated);
}

/** {@link awaitVersion}, with a warning if the version is not certain. */
export async function confirmVersion(client: Client, version: string, flags: WaitFlags): Promise<void> {
  const doubt = await awaitVersion(client, version, flags);
  if (doubt !== undefined) say(`Warning: cannot confirm that the uploaded version runs everywhere: ${doubt}.`);
}

/** Returns the reason if the request was rejected before it reached the Worker. */
async function readReport(client: Client): Promise<CodeVersionReport | string> {
  try {
    const report = await client.json<Partial<CodeVersionReport> | null>('GET', CODE_VERSION_PATH);
    if (report?.replicas === undefined) throw new Outdated('the address does not lead to this Worker');
    return report as CodeVersionReport;
  } catch (error) {
    // Earlier releases lack the route. They may reject the caller before they notice.
    if (error instanceof ApiError && hasStatus(error, 401, 403, 404))
      throw new Outdated('the Worker still runs an earlier version');
    if (!isRejection(error)) throw error;
    return error instanceof BlockedError
      ? error.message
      : `something in front of the Worker rejects ${CODE_VERSION_PATH}`;
  }
}

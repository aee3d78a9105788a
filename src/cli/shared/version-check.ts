/** Writes that may change a cluster's Kubernetes version, which the server checks first. */
import { json } from 'node:stream/consumers';
import { CHANGE_TIMEOUT_MS, rejectionText, type VersionChange } from '../../local/data/version-report.ts';
import { UsageError } from '../../local/usage.ts';
import { warningTexts } from '../../util/warning-header.ts';
import { ApiError, type Client, type TransferOptions } from './client.ts';
import { say } from './output.ts';

export interface CheckedWrite extends TransferOptions {
  method: string;
  path: string;
  cluster: string;
  change?: VersionChange | undefined;
  /** Whether the server may check objects first. Default: if there is a change. */
  isSlow?: boolean;
  /** Warnings that the command has printed already. */
  shown?: readonly string[];
}

/** The response's JSON. Prints its warnings, and lists the causes if the change is rejected. */
export async function checkedWrite<T>(
  client: Client,
  { method, path, cluster, change, isSlow = change !== undefined, shown = [], ...options }: CheckedWrite,
): Promise<T> {
  const response = (isSlow ? client.withTimeout(CHANGE_TIMEOUT_MS) : client).transfer(method, path, options);
  const { headers, body } = await response.catch((error: unknown) => {
    if (change === undefined || !(error instanceof ApiError) || error.status !== 422) throw error;
    throw new UsageError(rejectionText(cluster, change, error.body));
  });
  for (const warning of warningTexts(headers.warning)) if (!shown.includes(warning)) say(`Warning: ${warning}`);
  return (await json(body)) as T;
}

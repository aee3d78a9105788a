/** Writes that may change a cluster's Kubernetes version, which the server checks first. */
import { json } from 'node:stream/consumers';
import { UsageError } from '../local/usage.ts';
import { refusalText, type VersionChange } from '../local/version-report.ts';
import { warningTexts } from '../util/warning-header.ts';
import { ApiError, type Transfer } from './client.ts';
import { say } from './output.ts';

/** The response's JSON. Prints its warnings, and lists the causes if the change is refused. */
export async function checkedWrite<T>(
  response: Promise<Transfer>,
  cluster: string,
  change?: VersionChange,
): Promise<T> {
  const { headers, body } = await response.catch((error: unknown) => {
    if (change === undefined || !(error instanceof ApiError) || error.status !== 422) throw error;
    throw new UsageError(refusalText(cluster, change, error.body));
  });
  for (const warning of warningTexts(headers.warning)) say(`Warning: ${warning}`);
  return (await json(body)) as T;
}

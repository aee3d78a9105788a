/** What readers need of the record that says which settings a cluster's default objects reflect. */

import { createHash } from 'node:crypto';
import { DEFAULT_RELEASE } from '../../machinery/api/releases.ts';
import type { StoredRecord } from '../../protocol/storage/keyspace.ts';
import { parseJsonBytes } from '../../util/json-bytes.ts';
import type { ApiSettings } from './served-apis.ts';

export const MARKER = '/gunwale/bootstrap';

export const digest = (...values: unknown[]): string =>
  createHash('sha256').update(JSON.stringify(values)).digest('base64url');

/** The default release adds nothing, so that code from before the setting computes the same digest. */
export const apisDigest = ({ runtimeConfig, featureGates, kubernetesVersion }: ApiSettings): string =>
  digest(runtimeConfig, featureGates, ...(kubernetesVersion === DEFAULT_RELEASE ? [] : [kubernetesVersion]));

export const apisDigestIn = ({ value }: StoredRecord): string | undefined =>
  parseJsonBytes<{ synced?: { apis: string } }>(value).synced?.apis;

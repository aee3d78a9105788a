import type { TenantUid } from '../../machinery/api/identity.ts';
import type { Keyspace } from '../../protocol/keyspace.ts';
import type { Config } from '../config/index.ts';
import type { Stage } from '../request/stage.ts';
import { decodedPath, writtenPath } from '../request/url.ts';
import { tenantOf } from './resolve.ts';

export const tenant: Stage<{ config: Config; keyspace: (tenant: TenantUid) => Keyspace }> = (deps) => (c, next) => {
  const found = tenantOf(writtenPath(c.req.raw.url), deps.config);
  c.set('tenant', found.tenant);
  c.set('path', decodedPath(found.path));
  c.set('keyspace', deps.keyspace(found.tenant));
  return next();
};

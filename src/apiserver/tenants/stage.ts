import type { KeyspaceView } from '../../keyspace/shared/view.ts';
import type { TenantUid } from '../../machinery/api/identity.ts';
import { noSuchResource } from '../../machinery/status/status.ts';
import type { Config } from '../config/index.ts';
import type { Stage } from '../request/stage.ts';
import { pathPrefixOf, writtenPath } from '../request/url.ts';

export const tenant: Stage<{ config: Config; keyspace: (tenant: TenantUid) => KeyspaceView }> = (deps) => (c, next) => {
  const prefix = pathPrefixOf(writtenPath(c.req.raw.url));
  if (prefix !== '' && prefix !== `/clusters/${deps.config.tenant.name}`) throw noSuchResource();
  const uid = deps.config.tenant.uid as TenantUid;
  c.set('tenant', uid);
  c.set('keyspace', deps.keyspace(uid));
  return next();
};

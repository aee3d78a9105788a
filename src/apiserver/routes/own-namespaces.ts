/** Tells a user who may not list namespaces where to look. */

import { question } from '../admission/permission.ts';
import { grantsFor, ruleAllows } from '../authz/rbac.ts';
import { respondJson } from '../context/json-body.ts';
import type { OwnNamespaces } from '../tenants/sign-in.ts';
import type { PathHandler } from './deps.ts';

const MAX_NAMESPACES = 500;

/** Those in which the user may list pods come first. */
export const serveOwnNamespaces: PathHandler = async (ctx, { bundle: { rbac } }) => {
  const wanted = question(ctx, { verb: 'list', resource: 'pods' });
  const { withPods = [], others = [] } = Object.groupBy(
    rbac.namespacesOf(ctx.user).slice(0, MAX_NAMESPACES),
    (namespace) =>
      grantsFor(rbac, ctx.user, namespace).some(({ rules }) => rules?.some((rule) => ruleAllows(rule, wanted)))
        ? 'withPods'
        : 'others',
  );
  return respondJson({ namespaces: [...withPods, ...others] } satisfies OwnNamespaces);
};

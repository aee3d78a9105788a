declare const tenantBrand: unique symbol;
/** A tenant's uid, made only where a request enters: whatever names a storage key takes one. */
export type TenantUid = string & { readonly [tenantBrand]: true };

/** Who a request comes from (authentication.k8s.io UserInfo). */
export interface UserInfo {
  name: string;
  uid?: string;
  groups: string[];
  extra: Record<string, string[]>;
}

/** The verbs that authorization knows. Non-resource requests use the lower-case HTTP method. */
export interface RequestInfo {
  isResourceRequest: boolean;
  /** Path below the tenant, for example `/api/v1/namespaces/default/pods`. */
  path: string;
  verb: string;
  apiPrefix: string;
  group: string;
  version: string;
  namespace: string;
  resource: string;
  subresource: string;
  name: string;
  /** Path parts after the resource, for proxies. */
  parts: string[];
}

export const ANONYMOUS = 'system:anonymous';
export const AUTHENTICATED = 'system:authenticated';
export const UNAUTHENTICATED = 'system:unauthenticated';

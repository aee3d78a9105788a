import { mapOf, text, texts } from './fields.ts';
import type { JsonObject } from './object.ts';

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

/** The one reading of a request's method and URL, which authorization, admission, audit and the handler share. */
export interface RequestInfo {
  isResourceRequest: boolean;
  /** `/clusters/NAME` if the request was sent below it, else empty. */
  prefix: string;
  /** The unescaped path below `prefix`, for example `/api/v1/namespaces/default/pods`. */
  path: string;
  /** `path` as it is forwarded to another server. */
  escapedPath: string;
  /**
   * The template of the whole path, which selects the handler: `/apis/{group}`, or for a resource the part after its
   * version, such as `namespaces/{namespace}/pods/{name}/log`. Empty if no route can match.
   */
  route: string;
  /** The values of the template's variables that have no field below. */
  params: Readonly<Record<string, string>>;
  /** For a non-resource request, the lower-case HTTP method. */
  verb: string;
  group: string;
  version: string;
  namespace: string;
  resource: string;
  subresource: string;
  name: string;
  /** The selectors that authorizers may rely on. They are empty unless the handler applies them. */
  fieldSelector: string;
  labelSelector: string;
}

export const ANONYMOUS = 'system:anonymous';
export const AUTHENTICATED = 'system:authenticated';
export const UNAUTHENTICATED = 'system:unauthenticated';

/** The user of the API server's own requests. */
export const SERVER_USER: UserInfo = {
  name: 'system:apiserver',
  groups: ['system:masters', 'system:authenticated'],
  extra: {},
};

/** authentication.k8s.io/v1 UserInfo. */
export const userToJson = ({ name, uid, groups, extra }: UserInfo): JsonObject => ({
  ...(name === '' ? {} : { username: name }),
  ...(uid === undefined || uid === '' ? {} : { uid }),
  ...(groups.length === 0 ? {} : { groups }),
  ...(Object.keys(extra).length === 0 ? {} : { extra }),
});

/** The user that a review describes. Token reviews and access reviews have the name under different keys. */
export function userFromJson(user: JsonObject, nameKey: 'username' | 'user'): UserInfo {
  const uid = text(user.uid);
  const extra = Object.entries(mapOf(user.extra)).map(([key, value]) => [key, texts(value)] as const);
  return {
    name: text(user[nameKey]),
    ...(uid === '' ? {} : { uid }),
    groups: texts(user.groups),
    extra: Object.fromEntries(extra),
  };
}

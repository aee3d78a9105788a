/** The limits on the expressions of authentication and authorization, which apply when settings are written. */
import { withGates } from '../../machinery/api/features.ts';
import { objects, text } from '../../machinery/api/fields.ts';
import { isObject, type JsonValue } from '../../machinery/api/object.ts';
import { isRelease } from '../../machinery/api/releases.ts';
import { allocate, bounded } from '../../util/work-meter.ts';
import { compileClaims, compileUser } from './authn/jwt-expressions.ts';
import { compileMatchCondition } from './authz/webhook-match.ts';
import type { SettingExpression } from './expression-program.ts';

type Settings = Readonly<Record<string, unknown>>;

interface Found {
  path: string;
  source: string;
  compile: (source: string) => SettingExpression;
}

const fieldOf = (value: unknown, name: string): JsonValue | undefined =>
  isObject(value as JsonValue) ? (value as Record<string, JsonValue>)[name] : undefined;

function expressionsOf({ authentication, authorization }: Settings): Found[] {
  const found: Found[] = [];
  const add = (at: string, holder: unknown, compile: Found['compile'], field = 'expression'): void => {
    const source = text(fieldOf(holder, field));
    if (source !== '') found.push({ path: `${at}.${field}`, source, compile });
  };
  const addEach = (at: string, list: JsonValue | undefined, compile: Found['compile'], field?: string): void => {
    for (const [i, holder] of objects(list).entries()) add(`${at}[${i}]`, holder, compile, field);
  };
  for (const [i, issuer] of objects(fieldOf(authentication, 'jwt')).entries()) {
    const at = `authentication.jwt[${i}]`;
    for (const name of ['username', 'groups', 'uid'])
      add(`${at}.claimMappings.${name}`, fieldOf(issuer.claimMappings, name), compileClaims);
    addEach(`${at}.claimMappings.extra`, fieldOf(issuer.claimMappings, 'extra'), compileClaims, 'valueExpression');
    addEach(`${at}.claimValidationRules`, issuer.claimValidationRules, (source) => compileClaims(source, true));
    addEach(`${at}.userValidationRules`, issuer.userValidationRules, compileUser);
  }
  for (const [i, { webhook }] of objects(fieldOf(authorization, 'authorizers')).entries()) {
    const at = `authorization.authorizers[${i}].webhook.matchConditions`;
    addEach(at, fieldOf(webhook, 'matchConditions'), compileMatchCondition);
  }
  return found;
}

function addsExpression(found: readonly Found[], old: readonly Found[]): boolean {
  const before = Map.groupBy(old, ({ source }) => source);
  return found.some(({ source }) => before.get(source)?.pop() === undefined);
}

function firstError(found: readonly Found[]): string | undefined {
  for (const { path, source, compile } of found) {
    try {
      const { exceeded, bytes } = compile(source);
      if (exceeded !== undefined) return `${path}: ${exceeded}`;
      allocate(bytes);
    } catch (error) {
      return `${path}: ${(error as Error).message}`;
    }
  }
  return undefined;
}

/** Why the expressions, which share one work limit, are refused. A change that adds or edits none is accepted. */
export function expressionLimitError(settings: Settings, old: Settings = {}): string | undefined {
  const found = expressionsOf(settings);
  if (!addsExpression(found, expressionsOf(old))) return undefined;
  const { kubernetesVersion } = settings;
  return bounded(
    () => withGates(isRelease(kubernetesVersion) ? { kubernetesVersion } : {}, () => firstError(found)),
    ({ message }) => message,
  );
}

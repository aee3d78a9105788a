import type { UserInfo } from '../../../machinery/api/identity.ts';
import { isObject, type JsonObject, type JsonValue } from '../../../machinery/api/object.ts';
import { type Expr, partsOf } from '../../../machinery/cel/ast.ts';
import { check } from '../../../machinery/cel/check.ts';
import { unescapeName } from '../../../machinery/cel/declarations.ts';
import type { Environment } from '../../../machinery/cel/environment.ts';
import { DynList, DynMap } from '../../../machinery/cel/json-values.ts';
import { environmentWith } from '../../../machinery/cel/kubernetes.ts';
import { DYN, listOf, mapOf, STRING, struct } from '../../../machinery/cel/types.ts';
import { CelList, Fault, TextList, type Value } from '../../../machinery/cel/values.ts';
import { allocate, contained, spend } from '../../../util/work-meter.ts';
import { compileSetting, type SettingExpression } from '../expression-program.ts';

/** Cost at which an expression ends (k8s.io/apiserver, pkg/apis/cel, PerCallLimit). */
const CALL_LIMIT = 1_000_000;

const claimsEnvironment = environmentWith({ claims: mapOf(STRING, DYN) }, true);
const userEnvironment = environmentWith(
  {
    user: struct(
      'kubernetes.UserInfo',
      new Map([
        ['username', STRING],
        ['uid', STRING],
        ['groups', listOf(STRING)],
        ['extra', mapOf(STRING, listOf(STRING))],
      ]),
    ),
  },
  true,
);

/** An expression about a token's claims, or about the user that they make. */
export type ClaimExpression = SettingExpression;

const compile = (environment: Environment, source: string, bool: boolean): ClaimExpression =>
  compileSetting(environment, source, ({ kind }) => (bool && kind !== 'bool' ? 'must evaluate to bool' : undefined));

/** Compiles an expression with the variable `claims`. Throws TypeError with the reason, also where no bool is made. */
export const compileClaims = (source: string, bool = false): ClaimExpression =>
  compile(claimsEnvironment, source, bool);

/** Compiles a condition with the variable `user`. */
export const compileUser = (source: string): ClaimExpression => compile(userEnvironment, source, true);

const isClaims = (e: Expr | undefined) => e?.kind === 'ident' && e.name === 'claims';

function selects(e: Expr, claim: string): boolean {
  if (e.kind === 'select' && isClaims(e.operand) && e.field === claim) return true;
  if (e.kind === 'call' && e.name === '_?._' && isClaims(e.args[0])) {
    const field = e.args[1];
    if (field?.kind === 'literal' && field.value === claim) return true;
  }
  return partsOf(e).some((part) => selects(part, claim));
}

/** Whether an expression that compiles selects a claim, as `claims.NAME` or `claims.?NAME`. */
export const mentionsClaim = (source: string, claim: string): boolean =>
  contained(
    () => selects(check(claimsEnvironment, source).expr, claim),
    // The answer that lets stored settings load.
    () => claim === 'email_verified',
  );

/** JSON as claims are read: every number is a double, and `a__dot__b` finds `a.b`. */
function claimValue(json: JsonValue | undefined): Value {
  if (Array.isArray(json)) return new ClaimList(json);
  return isObject(json) ? new ClaimMap(json) : (json ?? null);
}

class ClaimList extends DynList {
  override at(index: number): Value {
    return claimValue(this.json[index]);
  }
}

class ClaimMap extends DynMap {
  override get size(): number {
    return this.keys().length;
  }

  override get(key: Value): Value | undefined {
    if (typeof key !== 'string') return undefined;
    spend(key.length);
    const name = unescapeName(key);
    return Object.hasOwn(this.json, name) ? claimValue(this.json[name]) : undefined;
  }

  override keys(): string[] {
    const keys = Object.keys(this.json);
    spend(30 * keys.length);
    return keys;
  }
}

function evaluate({ source, program }: ClaimExpression, variable: string, json: JsonObject): Value {
  const outcome = program.evaluate({ [variable]: claimValue(json) }, CALL_LIMIT);
  if (outcome.ok) return outcome.value;
  throw new Fault(`expression '${source}' resulted in error: ${outcome.fault.message}`);
}

/** Evaluates an expression on claims. Throws a Fault with the reason. */
export const evaluateClaims = (expression: ClaimExpression, claims: JsonObject): Value =>
  evaluate(expression, 'claims', claims);

/** Evaluates a condition on a user. Throws a Fault with the reason. */
export const evaluateUser = (expression: ClaimExpression, { name, uid = '', groups, extra }: UserInfo): Value =>
  evaluate(expression, 'user', { username: name, uid, groups, extra });

/**
 * A string or list of strings without the empty ones; null is none. Throws a Fault for anything else, and for what
 * `split` and its like make: upstream takes only lists that the claims or the expression hold, such as those of `map`.
 */
export function textsOf(value: Value): string[] {
  if (value === null) return [];
  if (value instanceof TextList) throw new Fault('expression must return a string or a list of strings');
  const list = value instanceof CelList ? value.toArray() : [value];
  return list.filter((item): item is string => {
    if (typeof item !== 'string') throw new Fault('expression must return a string or a list of strings');
    allocate(2 * item.length);
    return item !== '';
  });
}

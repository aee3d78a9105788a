/** The declarative validation rules that kube-apiserver enforces, by `groupVersion kind`. */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Rule } from '../../../src/machinery/validation/declarative/rule.ts';
import { DROPPED_FIELDS } from '../inputs/dropped-fields.ts';
import { sortKeys } from '../json.ts';
import type { Gvk } from '../server/discovery.ts';
import { GoFile } from './go-source.ts';
import type { Definitions } from './types.ts';
import { GENERATED, rulesOfType } from './validation-rules.ts';

/** The folders of kube-apiserver's packages, by import path. */
function packagesOf(module: string): Map<string, string> {
  const args = ['list', '-deps', '-f', '{{.ImportPath}} {{.Dir}}', 'k8s.io/kubernetes/cmd/kube-apiserver'];
  const lines = execFileSync('go', args, { cwd: module, encoding: 'utf8' }).trim().split('\n');
  return new Map(lines.map((line) => [line.slice(0, line.indexOf(' ')), line.slice(line.indexOf(' ') + 1)]));
}

const keyOf = ({ group, version, kind }: Gvk): string => `${group === '' ? version : `${group}/${version}`} ${kind}`;

const reports = ({ is, stage, rules }: Rule): boolean =>
  rules === undefined ? is !== 'Optional' && stage !== 'alpha' : rules.length > 0;

/** Without what cannot change the result. An alpha rule reports nothing, but can stop the rules that follow it. */
function pruned(rules: readonly Rule[]): Rule[] {
  const inner = rules
    .filter(({ is, args }) => is !== 'Field' || !DROPPED_FIELDS.has(args?.[0]))
    .map((rule) => (rule.rules === undefined ? rule : { ...rule, rules: pruned(rule.rules) }));
  const canBeStopped = inner.some((rule) => reports(rule) && !rule.stops);
  return inner.filter((rule) => reports(rule) || (rule.stops && canBeStopped));
}

/** A kind with the same rules as an earlier one gets that one's key instead. */
function deduplicated(table: Record<string, Rule[]>): Record<string, unknown> {
  const entries = Object.entries(table);
  const firstWith = (rules: Rule[]): string => entries.find(([, other]) => isDeepStrictEqual(other, rules))![0];
  return Object.fromEntries(entries.map(([key, rules]) => [key, firstWith(rules) === key ? rules : firstWith(rules)]));
}

export function validationsTable(module: string, definitions: Definitions): Record<string, unknown> {
  const packages = packagesOf(module);
  // Without this file, enforcement is opt-in, and only APIs that Gunwale does not serve opt in.
  if (!existsSync(join(packages.get('k8s.io/apimachinery/pkg/api/validate')!, 'errors.go'))) return {};
  const served = new Set(
    Object.values(definitions)
      .flatMap((schema) => (schema['x-kubernetes-group-version-kind'] ?? []) as Gvk[])
      .map(keyOf),
  );
  const table: Record<string, Rule[]> = {};
  for (const [path, folder] of packages) {
    if (!path.includes('/pkg/apis/')) continue;
    const file = new GoFile(join(folder, GENERATED), packages);
    const [name = '', version = ''] = path.split('/').slice(-2);
    for (const [, kind = ''] of file.text.matchAll(/AddValidationFunc\(\s*\(\*\w+\.(\w+)\)/g)) {
      const register = new GoFile(join(folder, 'register.go'), packages).text;
      const group = /GroupName = "([^"]*)"/.exec(register)?.[1] ?? name;
      const key = keyOf({ group, version, kind });
      const rules = served.has(key) ? pruned(rulesOfType(file, `Validate_${kind}`)) : [];
      if (rules.length > 0) table[key] = rules;
    }
  }
  return deduplicated(sortKeys(table));
}

/** Reads the rules that a type's `+k8s:` tags declare from the code that upstream generates for them. */
import type { Rule } from '../../../src/machinery/validation/declarative/rule.ts';
import { between, callAt, type GoFile, required } from './go-source.ts';

export const GENERATED = 'zz_generated.validations.go';

/** A field's block, a subfield's block, or the start of a call. */
const STEP =
  /^\t\{ \/\/ field [\s\S]*?^\t\}$|^(\t+)func\(\) \{ \/\/ cohort = "(\w+)"[\s\S]*?^\1\}\(\)$|(?:e := |errs = append\(errs, )([\w.]+)\(/m;

/** The functions that are being read, because a type can contain itself. */
const reading = new Set<string>();

/** The rules of a function such as `Validate_PodSpec` or `validation.Validate_ObjectMeta`. */
export function rulesOfType(file: GoFile, name: string): Rule[] {
  const [alias = '', imported] = name.split('.');
  if (imported !== undefined) return rulesOfType(file.imported(alias, GENERATED), imported);
  const code = between(file.text, `\nfunc ${name}(`, '\n}\n');
  if (reading.has(code)) return [{ is: 'Recursive', args: [name] }];
  reading.add(code);
  const rules = rulesIn(file, code);
  reading.delete(code);
  return rules;
}

function rulesIn(file: GoFile, code: string): Rule[] {
  const step = STEP.exec(code);
  if (step === null) return [];
  const [text, , subfield, callee] = step;
  const end = step.index + text.length;
  if (callee === undefined) {
    const body = text.slice(text.indexOf('\n'));
    const own =
      subfield === undefined ? fieldRules(file, body) : [{ is: 'Field', args: [subfield], rules: rulesIn(file, body) }];
    return [...own, ...rulesIn(file, code.slice(end))];
  }
  const { args, rest } = callAt(code, end - 1);
  const marks = rest.slice(0, rest.indexOf('\n'));
  const stops = /^[^\n]*\{\n(?:\t+errs = .*\n)?\t+earlyReturn = true/.test(rest);
  // Every validation function starts with the context, the operation, the path, the value and the old value.
  const own = rulesOfCall(file, callee, args.slice(5)).map((rule) => marked(rule, marks, stops));
  return [...own, ...rulesIn(file, rest)];
}

function marked(rule: Rule, marks: string, stops: boolean): Rule {
  const stage = marks.includes('MarkAlpha') ? 'alpha' : marks.includes('MarkBeta') ? 'beta' : undefined;
  if (rule.rules !== undefined) return { ...rule, rules: rule.rules.map((inner) => marked(inner, marks, false)) };
  return { ...rule, ...(stage && { stage }), ...(stops && { stops }) };
}

function fieldRules(file: GoFile, block: string): Rule[] {
  const call = block.lastIndexOf('errs = append(errs, fn(');
  const [path = ''] = callAt(block, block.indexOf('fn(', call) + 2).args;
  const rules = rulesIn(file, block.slice(0, call));
  const name = /^fldPath\.Child\("(\w+)"\)$/.exec(path)?.[1];
  if (name === undefined) return rules;
  return [{ is: 'Field', args: [name], rules }];
}

/** The JSON names of the fields that a function compares, or none if it compares whole items. */
function keysOf(file: GoFile, match: string): string[] {
  const type = /^func\(a \*([\w.]+)/.exec(match)?.[1];
  const fields = new Set([...match.matchAll(/\ba\.(\w+)/g)].map(([, field]) => field!));
  return [...fields].map((field) => file.jsonName(type!, field));
}

const variable = (file: GoFile, name: string): string[] =>
  callAt(between(file.text, `\nvar ${name} = `, '\n').replace(/^[\w.]+/, ''), 0).args;

/** The rules of a function that is passed as an argument. */
const rulesOfArgument = (file: GoFile, code: string): Rule[] =>
  code.startsWith('func(')
    ? rulesIn(file, code.replace(/\breturn (validate\.)/g, 'e := $1'))
    : rulesOfCall(file, code, []);

function discriminated(file: GoFile, [name = '', , getter = '', , otherwise = '', cases = '']: string[]): Rule[] {
  const [, type = '', field = ''] = required(/^func\(obj \*([\w.]+)\).*obj\.(\w+)\s+\}$/s.exec(getter), getter);
  const args = [JSON.parse(name), file.jsonName(type, field)];
  const listed = cases.split(/Value: +/).slice(1);
  const values = listed.map((code): string => JSON.parse(code.slice(0, code.indexOf(','))));
  return [
    ...listed.map((code, i) => ({ is: 'Case', args: [...args, values[i]], rules: rulesIn(file, code) })),
    { is: 'OtherCase', args: [...args, ...values], rules: otherwise === 'nil' ? [] : rulesIn(file, otherwise) },
  ];
}

function rulesOfCall(file: GoFile, callee: string, args: string[]): Rule[] {
  if (callee.includes('Validate_')) return rulesOfType(file, callee);
  const name = callee.replace('validate.', '');
  const [, is = name, form] = /^(Required|Optional|Forbidden|Update)(Value|Pointer|Slice|Map)/.exec(name) ?? [];
  const [first = '', second = '', third = ''] = args;
  const last = args.at(-1) ?? '';
  switch (is) {
    case 'IfOption':
      return rulesOfArgument(file, third).map((rule) => ({ ...rule, when: [JSON.parse(first), second === 'true'] }));
    case 'Subfield':
      return rulesOfArgument(file, last);
    case 'Discriminated':
      return discriminated(file, args);
    case 'EachValSliceVal':
      if (first === 'nil') return [{ is: 'Items', rules: rulesOfArgument(file, last) }];
      return [{ is: 'KeyedItems', args: keysOf(file, first), rules: rulesOfArgument(file, last) }];
    case 'EachMapVal':
      return [{ is: 'Values', rules: rulesOfArgument(file, last) }];
    case 'EachMapKey':
      return [{ is: 'Keys', rules: rulesOfArgument(file, last) }];
    case 'ValSliceUnique':
      return [{ is: 'Unique', args: keysOf(file, first) }];
    case 'Enum':
      if (second !== 'nil') return [{ is: 'GatedEnum' }];
      return [
        {
          is,
          args: variable(file, first)
            .map((name) => file.constant(name))
            .sort(),
        },
      ];
    case 'Union':
    case 'ZeroOrOneOfUnion':
      return [
        { is, args: variable(file, first).map((member) => JSON.parse(member.slice(member.indexOf('(') + 1, -1))) },
      ];
    default: {
      const literals = [...(form ? [form] : []), ...args.filter((arg) => !arg.startsWith('func('))];
      const values = literals.map((arg) => (/^["\d-]/.test(arg) ? JSON.parse(arg) : arg.replace('validate.', '')));
      return [{ is, ...(values.length > 0 && { args: values }) }];
    }
  }
}

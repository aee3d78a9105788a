/** Builds many mutations into one source file, each behind a switch, so that one process can try them all. */
import { parseAst } from 'vite';
import type { Edit } from '../edits/edit.ts';

/** Holds the index of the mutation that is on. */
export const SWITCH = 'globalThis.mutation';

interface Body {
  start: number;
  end: number;
  isBlock: boolean;
  mutants: { index: number; text: string }[];
}

/** The bodies of all functions, outer ones first. */
function bodiesIn(node: unknown, bodies: Body[] = []): Body[] {
  if (typeof node !== 'object' || node === null) return bodies;
  const { type, body } = node as { type?: unknown; body?: { type: string; start: number; end: number } };
  if (typeof type === 'string' && type.includes('Function') && body)
    bodies.push({ start: body.start, end: body.end, isBlock: body.type === 'BlockStatement', mutants: [] });
  for (const child of Object.values(node)) bodiesIn(child, bodies);
  return bodies;
}

function isValid(source: string): boolean {
  try {
    return parseAst(source, { lang: 'ts' }) !== undefined;
  } catch {
    return false;
  }
}

/** Gives each edited function a second body. Leaves out the edits that no function contains. */
export function withSwitches(source: string, edits: ReadonlyMap<number, Edit>): string {
  const bodies = bodiesIn(parseAst(source, { lang: 'ts' })).sort((a, b) => a.start - b.start || b.end - a.end);
  for (const [index, { find, replace }] of edits) {
    const start = typeof find === 'string' ? source.indexOf(find) : -1;
    const end = start + String(find).length;
    const body = bodies.findLast((each) => each.start <= start && end <= each.end);
    if (body === undefined) continue;
    const text = source.slice(body.start, start) + replace + source.slice(end, body.end);
    if (isValid(source.slice(0, body.start) + (body.isBlock ? text : `(${text})`) + source.slice(body.end)))
      body.mutants.push({ index, text });
  }
  const render = (start: number, end: number, candidates: readonly Body[]): string => {
    const at = candidates.findIndex((body) => body.start >= start && body.end <= end);
    if (at < 0) return source.slice(start, end);
    const [body, rest] = [candidates[at]!, candidates.slice(at + 1)];
    const original = render(body.start, body.end, rest);
    const switched = body.isBlock
      ? `{${body.mutants.map(({ index, text }) => `if (${SWITCH} === ${index}) ${text} else `).join('')}${original}}`
      : `(${body.mutants.map(({ index, text }) => `${SWITCH} === ${index} ? (${text}) : `).join('')}(${original}))`;
    return source.slice(start, body.start) + switched + render(body.end, end, rest);
  };
  return render(
    0,
    source.length,
    bodies.filter(({ mutants }) => mutants.length > 0),
  );
}

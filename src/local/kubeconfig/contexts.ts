/** Adds contexts to the user's kubeconfig, and takes them out again. Entries without Gunwale's mark are never changed. */

import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { JsonObject } from '../../machinery/api/object.ts';
import { commandName, say, UsageError } from '../usage.ts';
import { KUBECONFIG, OPERATOR_KUBECONFIG } from './kubeconfig.ts';
import { isSameDeployment, type Mark, marked, markOf } from './marks.ts';
import { changeUserFiles, rehearse } from './transaction.ts';
import { type Entry, KINDS, type Kind, type UserFile } from './user-file.ts';
import { followLinks, pathsIn } from './user-paths.ts';

export interface NewContext {
  /** Of the context, its cluster and its user. */
  name: string;
  mark: Mark;
  /** The kubeconfig of the command itself, as a list. Its current context stays, or the next command would fail. */
  inUse?: string | undefined;
}

type Access = Record<'cluster' | 'user', JsonObject>;

export const entriesOf = (files: UserFile[], kinds: readonly Kind[] = KINDS): Entry[] =>
  kinds.flatMap((kind) => files.flatMap((file) => file.entries(kind)));

export const currentOf = (files: UserFile[]): string => files.find(({ current }) => current)?.current ?? '';

/** The cluster and the user of a kubeconfig that Gunwale has written. */
export function accessIn(kubeconfig: string): Access {
  const { clusters, users } = JSON.parse(kubeconfig);
  return { cluster: clusters[0].cluster, user: users[0].user };
}

/** A start or a deploy writes these anew. */
function isGenerated(path: string, { data }: Mark): boolean {
  const target = followLinks(path);
  if (![KUBECONFIG, OPERATOR_KUBECONFIG].includes(basename(target))) return false;
  return dirname(target) === data || existsSync(join(dirname(target), OPERATOR_KUBECONFIG));
}

/** As for kubectl: the first file that exists, or else the last. */
function defaultFile(files: UserFile[], mark: Mark): UserFile {
  const own = files.filter(({ path }) => !isGenerated(path, mark));
  const file = own.find(({ exists }) => exists) ?? own.at(-1);
  if (file !== undefined) return file;
  const reason = files.length > 0 ? `only ${files[0]!.path}, which Gunwale overwrites` : 'no regular file';
  throw new UsageError(
    `No context can be added, because KUBECONFIG names ${reason}. Unset it, or name a file of your own.`,
  );
}

function assertReplaceable({ file, kind, name, fields }: Entry, wanted: Mark): void {
  const mark = markOf(fields);
  const advice = 'Choose another name with --context-name';
  if (mark === undefined)
    throw new UsageError(`${file.path} has a ${kind} "${name}" that Gunwale did not add. ${advice}.`);
  const isGone = mark.data !== undefined && !existsSync(mark.data);
  if (isGone || (mark.cluster === wanted.cluster && isSameDeployment(mark, wanted))) return;
  throw new UsageError(
    `The ${kind} "${name}" in ${file.path} is for cluster ${mark.cluster} of ${mark.data ?? mark.url}. ${advice}, or run: ${commandName()} context remove ${name}`,
  );
}

/** An entry is updated in the file that has it. */
function add(files: UserFile[], { name, mark, inUse = '' }: NewContext, access: Access) {
  const existing = entriesOf(files).filter((entry) => entry.name === name);
  for (const entry of existing) assertReplaceable(entry, mark);
  const first = defaultFile(files, mark);
  const oldOf = (kind: Kind): Entry | undefined => existing.find((entry) => entry.kind === kind);
  const old = oldOf('context');
  const file = old?.file ?? first;
  const switches = !pathsIn(inUse).some((path) => followLinks(path) === followLinks(first.path));
  const previous = switches && first.current !== name ? first.current : markOf(old?.fields ?? {})?.previous;
  for (const kind of ['cluster', 'user'] as const)
    (oldOf(kind)?.file ?? file).put(kind, name, marked(access[kind], mark));
  const context = { ...old?.fields, cluster: name, user: name };
  file.put('context', name, marked(context, { ...mark, previous: previous || undefined }));
  if (switches) first.setCurrent(name);
  return { file, isNew: old === undefined, current: currentOf(files) };
}

/** Throws what {@link addContext} would, so that a command fails before it creates anything. */
export function checkContext(context: NewContext): void {
  rehearse((files) => add(files, context, { cluster: {}, user: {} }));
}

/** Returns whether it is the current context now. */
export async function addContext(context: NewContext, kubeconfig: string): Promise<boolean> {
  const { name } = context;
  const { file, isNew, current } = await changeUserFiles((files) => add(files, context, accessIn(kubeconfig)));
  const use = current === name ? 'kubectl now uses it.' : `To use it, give kubectl --context ${name}.`;
  say(`${isNew ? 'Added' : 'Updated'} the context ${name} in ${file.path}. ${use}`);
  file.warnIfShared();
  return current === name;
}

/** Removes Gunwale's chosen contexts, with its clusters and users that no other context needs. Returns what to tell the user. */
export function removeEntries(
  files: UserFile[],
  isChosen: (name: string, mark: Mark) => boolean,
  restores: boolean,
): string[] {
  const before = currentOf(files);
  const own = entriesOf(files).flatMap((entry) => {
    const mark = markOf(entry.fields);
    return mark ? { ...entry, mark } : [];
  });
  const contexts = own.filter(({ kind, name, mark }) => kind === 'context' && isChosen(name, mark));
  for (const { file, name } of contexts) file.remove('context', name);
  const lines = contexts.map(({ file, name }) => `Removed the context ${name} from ${file.path}.`);
  const remaining = entriesOf(files, ['context']);
  for (const { file, kind, name, mark } of own) {
    if (kind === 'context' || !(isChosen(name, mark) || contexts.some(({ fields }) => fields[kind] === name))) continue;
    const user = remaining.find(({ fields }) => fields[kind] === name);
    if (user === undefined) file.remove(kind, name);
    if (user !== undefined)
      lines.push(`The ${kind} ${name} stays in ${file.path}, because the context ${user.name} uses it.`);
    else if (contexts.length === 0) lines.push(`Removed the ${kind} ${name} from ${file.path}.`);
  }
  const exists = (name: string): boolean => remaining.some((entry) => entry.name === name);
  const removed = (name: string | undefined) => contexts.find((entry) => entry.name === name && !exists(name));
  /** The nearest earlier context that is left. */
  const fallback = (name: string, hops = 0): string => {
    const previous = hops <= contexts.length ? removed(name)?.mark.previous : undefined;
    return previous === undefined ? '' : exists(previous) ? previous : fallback(previous, hops + 1);
  };
  for (const { file, name, fields } of remaining) {
    const mark = markOf(fields);
    if (mark && removed(mark.previous))
      file.put('context', name, marked(fields, { ...mark, previous: fallback(mark.previous!) || undefined }));
  }
  const deciding = restores ? files.find(({ current }) => current) : undefined;
  for (const file of files) if (removed(file.current)) file.setCurrent(file === deciding ? fallback(file.current) : '');
  const now = currentOf(files);
  if (now === before) return lines;
  return [
    ...lines,
    now
      ? `The current context is now ${now}.`
      : 'No context is current now: choose one with "kubectl config use-context".',
  ];
}

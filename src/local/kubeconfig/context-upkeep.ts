/** Keeps the contexts that a user has added in step with their clusters. A failure here is only a warning. */

import { readFileSync } from 'node:fs';
import type { JsonObject } from '../../machinery/api/object.ts';
import { say } from '../usage.ts';
import { type Deployment, hasOwnEntries, isSameDeployment, type Mark, marked, markOf } from './marks.ts';
import type { Entry, UserFile } from './user-file.ts';

type Contexts = typeof import('./contexts.ts');

/** The YAML package is loaded only for a user who has such a context. */
async function upkeep(change: (files: UserFile[], contexts: Contexts) => string[]): Promise<void> {
  try {
    if (!hasOwnEntries()) return;
    const [contexts, { changeUserFiles }] = await Promise.all([import('./contexts.ts'), import('./transaction.ts')]);
    for (const line of await changeUserFiles((files) => change(files, contexts))) say(line);
  } catch (error) {
    say(`Warning: the contexts in your kubeconfig were not updated. ${(error as Error).message}`);
  }
}

/**
 * For a cluster that is deleted, or without one for a whole deployment. As with kind, the earlier context does not become
 * current again: the next kubectl of a script would reach a cluster that it did not mean.
 */
export function dropContexts(deployment: Deployment, cluster?: string): Promise<void> {
  const isGone = (_: string, mark: Mark): boolean =>
    isSameDeployment(mark, deployment) && (cluster === undefined || mark.cluster === cluster);
  return upkeep((files, { removeEntries }) => removeEntries(files, isGone, false));
}

/** Gives the entries of a data folder the address and certificates of its server, which has written `kubeconfig`. */
export function refreshContexts(deployment: Required<Deployment>, kubeconfig: string): Promise<void> {
  return upkeep((files, { accessIn, entriesOf }) => {
    const access = accessIn(readFileSync(kubeconfig, 'utf8'));
    for (const entry of entriesOf(files)) {
      const mark = markOf(entry.fields);
      if (mark === undefined || mark.data !== deployment.data) continue;
      const fields = { ...entry.fields, ...renewed(entry, mark, deployment.url, access) } as JsonObject;
      entry.file.put(entry.kind, entry.name, marked(fields, { ...mark, url: deployment.url }));
    }
    return files.filter((file) => file.isChanged).map(({ path }) => `Updated this server's contexts in ${path}.`);
  });
}

function renewed(
  { kind, fields }: Entry,
  mark: Mark,
  url: string,
  { cluster, user }: ReturnType<Contexts['accessIn']>,
): object {
  const [from, to] = [new URL(mark.url), new URL(url)];
  // The second form is the address NAME.localhost.
  const moved = (text: string): string =>
    text.replace(mark.url, url).replace(`.localhost:${from.port}`, `.localhost:${to.port}`);
  const authority = cluster['certificate-authority-data'];
  if (kind === 'cluster') {
    const trust = { 'certificate-authority-data': authority, 'tls-server-name': cluster['tls-server-name'] };
    return { server: moved(String(fields.server)), ...('certificate-authority-data' in fields && trust) };
  }
  if ('client-certificate-data' in fields && 'client-certificate-data' in user) return user;
  const exec = fields.exec as { args?: string[] } | undefined;
  const args = exec?.args?.map((arg) => (arg.startsWith('--ca-data=') ? `--ca-data=${authority}` : moved(arg)));
  return args ? { exec: { ...exec, args } } : {};
}

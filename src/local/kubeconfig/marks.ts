/** The extension by which Gunwale knows its own entries in the user's kubeconfig. kubectl and kind keep it. */

import { readFileSync } from 'node:fs';
import * as v from 'valibot';
import type { JsonObject } from '../../machinery/api/object.ts';
import { attempt } from '../attempt.ts';
import { decode, userKubeconfigs } from './user-paths.ts';

const EXTENSION = 'gunwale.dev/context';

/** Users' files hold this, so a release must keep reading it. */
const markSchema = v.object({
  cluster: v.string(),
  /** The URL of the deployment. */
  url: v.string(),
  /** The data folder of a local server, whose URL may change. */
  data: v.optional(v.string()),
  /** In a context: the file's current context before it. */
  previous: v.optional(v.string()),
});

export type Mark = v.InferOutput<typeof markSchema>;
export type Deployment = Pick<Mark, 'url' | 'data'>;

const extensionsOf = ({ extensions }: JsonObject): (JsonObject | null)[] =>
  Array.isArray(extensions) ? (extensions as (JsonObject | null)[]) : [];

export function markOf(fields: JsonObject): Mark | undefined {
  const found = extensionsOf(fields).find((one) => one?.name === EXTENSION)?.extension;
  return v.is(markSchema, found) ? found : undefined;
}

export function marked(fields: JsonObject, mark: Mark): JsonObject {
  const others = extensionsOf(fields).filter((one) => one?.name !== EXTENSION);
  return { ...fields, extensions: [...others, { name: EXTENSION, extension: mark as JsonObject }] };
}

/** Data folders take turns on one port. */
export const isSameDeployment = (a: Deployment, b: Deployment): boolean =>
  a.data !== undefined && b.data !== undefined ? a.data === b.data : a.url === b.url;

/** Parses nothing, so that a broken file concerns only those who have added a context. */
export const hasOwnEntries = (): boolean =>
  userKubeconfigs().some((path) => attempt(() => decode(readFileSync(path)).text.includes(EXTENSION)));

import { writtenPath } from '../request/url.ts';

/** The name of the cluster that a URL addresses, by `NAME.HOST` or else by path; undefined if it names none. */
export function clusterNameOf(url: string, baseHost: string): string | undefined {
  const [, label, parent] = /^\w+:\/\/([^./:]+)\.([^/:?]+?)\.?(?:[/:?]|$)/.exec(url) ?? [];
  if (parent?.toLowerCase() === baseHost) return label!.toLowerCase();
  return /^\/clusters\/([^/]*)/.exec(writtenPath(url))?.[1];
}

/** Removes host names and addresses from a report that is meant for others. `redact.ts` has removed secrets and account ids. */

const MASK = '[host]';
const AUTHORITY = /(:\/\/)[^\s/"'<>]+/g;
/** Where Node.js names a host in its errors, which may have no dot. */
const NAMED_HOST = /\b(ENOTFOUND |EAI_AGAIN |Host: |DNS:)[\w*.-]*[\w*-]/g;
/** A certificate's common name may be that of a company. */
const COMMON_NAME = /\b(CN: )[^\n)]+/g;
/** A word with a dot or two colons in it, and what may precede it in a mail address. */
const WORD = /[\w@*:.-]+/g;
const NAME = /[\w*-]\.(?:xn--|[a-z]{2})/i;
const IPV4 = /\d\.\d{1,3}\.\d{1,3}\.\d/;
const IPV6 = /[\da-f]::|::[\da-f]|[\da-f]:[\da-f]{1,4}:[\da-f]{1,4}:[\da-f]/i;
/** Files, API groups and the like, which the messages name. */
const OWN_NAME =
  /^(?:workers\.dev|cf\.clientAcceptEncoding|operator\.kubeconfig|wrangler\.toml|Node\.js|operations\.md|(?:[a-z.]*\.)?(?:k8s\.io|gunwale\.dev))[.:]?$/;

function masked(word: string, hosts: readonly string[]): string {
  const isHost = [NAME, IPV4, IPV6].some((shape) => shape.test(word)) && !OWN_NAME.test(word);
  if (!isHost && !hosts.includes(word.split(':')[0]!.toLowerCase())) return word;
  return /[.:]$/.test(word) ? MASK + word.at(-1) : MASK;
}

/** `hosts`: names that may have no dot. */
export const anonymize = (text: string, hosts: readonly string[]): string =>
  text
    .replace(AUTHORITY, `$1${MASK}`)
    .replace(NAMED_HOST, `$1${MASK}`)
    .replace(COMMON_NAME, `$1${MASK}`)
    .replace(WORD, (word) => masked(word, hosts));

/** Container image references, with the errors that a kubelet reports. */

const LABEL = '[a-zA-Z0-9]+(?:-+[a-zA-Z0-9]+)*';
const REGISTRY = new RegExp(`^(?:${LABEL}(?:\\.${LABEL})*|\\[[a-fA-F0-9:]+\\])(?::[0-9]+)?$`);
const REPOSITORY = /^[a-z0-9]+(?:(?:[./]|__?|-+)[a-z0-9]+)*$/;
const TAG = /^\w[\w.-]{0,127}$/;
const DIGEST = /^[a-z][a-z0-9]*(?:[-_+.][a-z][a-z0-9]*)*:[0-9a-f]{32,}$/i;
const DIGEST_LENGTHS: ReadonlyMap<string, number> = new Map(Object.entries({ sha256: 64, sha384: 96, sha512: 128 }));
const MAX_REPOSITORY = 255;
const INVALID = 'invalid reference format';

type ImageName = { tag: string | undefined; digest: string | undefined } | { error: string };

function cut(text: string, separator: string): [before: string, after?: string] {
  const index = text.indexOf(separator);
  return index < 0 ? [text] : [text.slice(0, index), text.slice(index + 1)];
}

/** The registry is undefined for the default one. */
function splitRegistry(image: string): [registry: string | undefined, rest: string] {
  const [first, rest] = cut(image, '/');
  if (rest === undefined) return [undefined, `library/${image}`];
  if (/^(index\.)?docker\.io$/.test(first)) return [undefined, rest.includes('/') ? rest : `library/${rest}`];
  return first === 'localhost' || /[.:\p{Lu}]/u.test(first) ? [first, rest] : [undefined, image];
}

function digestError(digest: string): string | undefined {
  const [algorithm, hex = ''] = cut(digest, ':');
  const length = DIGEST_LENGTHS.get(algorithm);
  if (length === undefined && algorithm === algorithm.toLowerCase()) return 'unsupported digest algorithm';
  if (length !== undefined && hex.length !== length) return 'invalid checksum digest length';
  return digest === digest.toLowerCase() ? undefined : 'invalid checksum digest format';
}

export function parseImageName(image: string): ImageName {
  if (/^[a-f0-9]{64}$/.test(image))
    return { error: `invalid repository name (${image}), cannot specify 64-byte hexadecimal strings` };
  const [registry, rest] = splitRegistry(image);
  const [start] = cut(rest, ':');
  if (start !== start.toLowerCase()) return { error: `${INVALID}: repository name (${start}) must be lowercase` };
  const [named, digest] = cut(rest, '@');
  const [path, tag] = cut(named, ':');
  const repository = registry === undefined || REGISTRY.test(registry) ? path : `${registry}/${path}`;
  const isWellFormed = (tag === undefined || TAG.test(tag)) && (digest === undefined || DIGEST.test(digest));
  if (!isWellFormed || !REPOSITORY.test(repository.toLowerCase())) return { error: INVALID };
  if (!REPOSITORY.test(repository)) return { error: 'repository name must be lowercase' };
  if (repository.length > MAX_REPOSITORY)
    return { error: `repository name must not be more than ${MAX_REPOSITORY} characters` };
  const error = digest === undefined ? undefined : digestError(digest);
  return error === undefined ? { tag, digest } : { error };
}

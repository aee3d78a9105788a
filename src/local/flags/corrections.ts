/** Values that the first release accepted with another meaning than kube-apiserver gives them. None changes silently. */
import { kubernetesServiceAddress } from '../../config/fields/network.ts';
import { masked, parseCidr } from '../../meta/cidr.ts';
import { names, UsageError } from '../usage.ts';

/** `texts`: every occurrence of the flag. Returns a notice; throws UsageError where the new meaning would admit more. */
type Correction = (texts: readonly string[], value: unknown) => string | false;

const octal: Correction = (texts, value) => {
  const text = texts.at(-1)!;
  return /^0\d+$/.test(text) && Number(text) !== value && `${text} is read as the octal form of ${value}`;
};

const quoted: Correction = (texts, value) =>
  texts.some((text) => text.includes('"')) &&
  `quotation marks are read as in CSV, which gives ${JSON.stringify(value)}`;

const authorizationMode: Correction = (texts, value) => {
  if (texts.length === 1) return false;
  const modes = value as string[];
  const last = names(texts.at(-1)!.replaceAll('"', ''));
  if (modes.includes('AlwaysAllow') && !last.includes('AlwaysAllow'))
    throw new UsageError(
      `--authorization-mode is repeated: kube-apiserver would also use AlwaysAllow, where Gunwale used to take only the last value. Give it once, as --authorization-mode=${modes.join()} or --authorization-mode=${last.join()}.`,
    );
  return `it is repeated; the modes are ${modes.join()}`;
};

const requiredClaim: Correction = (texts) => {
  const padded = texts.find((text) => /^\s|\s$|^[^=]*(\s=|=\s)/.test(text));
  if (padded === undefined) return false;
  throw new UsageError(
    `--oidc-required-claim ${JSON.stringify(padded)} has spaces around its key or value, which kube-apiserver drops and Gunwale used to require. Remove them, or require them in --authentication-config.`,
  );
};

const serviceRange: Correction = (texts, value) => {
  const range = parseCidr(texts.at(-1)!.split(',')[0]!);
  if (range === undefined || range.address === masked(range)) return false;
  return `the range is ${value}, and its first address is ${kubernetesServiceAddress(String(value))}`;
};

const CORRECTIONS: Readonly<Record<string, Correction>> = {
  'authorization-mode': authorizationMode,
  'oidc-required-claim': requiredClaim,
  'service-cluster-ip-range': serviceRange,
  'audit-log-maxbackup': (texts, value) =>
    value === 0 ? '0 keeps every rotated log, as in kube-apiserver; give 1 to keep the fewest' : octal(texts, value),
  'bind-address': (_, value) => value === undefined && 'an empty value is the default; give 0.0.0.0 or :: for all',
  'advertise-address': (_, value) => /^[0.:]+$/.test(String(value)) && `${value} stands for the default`,
  ...Object.fromEntries(
    ['port', 'inspect', 'audit-log-maxsize', 'max-requests-inflight', 'max-mutating-requests-inflight'].map((name) => [
      name,
      octal,
    ]),
  ),
  ...Object.fromEntries(
    ['allowed-names', 'username-headers', 'uid-headers', 'group-headers', 'extra-headers-prefix'].map((name) => [
      `requestheader-${name}`,
      quoted,
    ]),
  ),
};

/** The notice about a flag, if it needs one. Throws UsageError. */
export function correctionsOf(name: string, texts: readonly string[], value: unknown): string[] {
  const notice = CORRECTIONS[name]?.(texts, value);
  return notice ? [`--${name}: ${notice}.`] : [];
}

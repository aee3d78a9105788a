/** Values that the first release accepted with another meaning than kube-apiserver gives them. None changes silently. */
import { kubernetesServiceAddress } from '../../apiserver/config/fields/network.ts';
import { masked, parseCidr } from '../../machinery/meta/cidr.ts';

/** `texts`: every occurrence of the flag. Returns a notice. */
type Correction = (texts: readonly string[], value: unknown) => string | false;

const octal: Correction = (texts, value) => {
  const text = texts.at(-1)!;
  return /^0\d+$/.test(text) && Number(text) !== value && `${text} is read as the octal form of ${value}`;
};

const quoted: Correction = (texts, value) =>
  texts.some((text) => text.includes('"')) &&
  `quotation marks are read as in CSV, which gives ${JSON.stringify(value)}`;

const authorizationMode: Correction = (texts, value) =>
  texts.length > 1 && `it is repeated; the modes are ${(value as string[]).join()}`;

const requiredClaim: Correction = (texts) => {
  const padded = texts.find((text) => /^\s|\s$|^[^=]*(\s=|=\s)/.test(text));
  return padded !== undefined && `tokens must have the spaces in ${JSON.stringify(padded)}, which kube-apiserver drops`;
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

/** The notice about a flag, if it needs one. */
export function correctionsOf(name: string, texts: readonly string[], value: unknown): string[] {
  const notice = CORRECTIONS[name]?.(texts, value);
  return notice ? [`--${name}: ${notice}.`] : [];
}

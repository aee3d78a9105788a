import type { JsonObject } from '../../api/object.ts';
import { has, oneOf, part, text } from '../../meta/checks.ts';
import { causes, type StatusCause } from '../../status/status.ts';

const numbered = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${i + 1}`);

const LINUX = [
  ...'ABRT ALRM BUS CHLD CLD CONT FPE HUP ILL INT IO IOT KILL PIPE POLL PROF PWR QUIT SEGV STKFLT STOP SYS'.split(' '),
  ...'TERM TRAP TSTP TTIN TTOU URG USR1 USR2 VTALRM WINCH XCPU XFSZ RTMIN RTMAX'.split(' '),
  ...numbered('RTMIN+', 15),
  ...numbered('RTMAX-', 14),
];

const SIGNALS: ReadonlyMap<string, string[]> = new Map([
  ['linux', LINUX.map((name) => `SIG${name}`).sort()],
  ['windows', ['SIGKILL', 'SIGTERM']],
]);

/** Causes in the stop signal of the container at `path`. */
export function stopSignalErrors(container: JsonObject, pod: JsonObject, path: string): StatusCause[] {
  const lifecycle = part(container, 'lifecycle');
  if (!has(lifecycle, 'stopSignal')) return [];
  const at = `${path}.lifecycle.stopSignal`;
  if (!has(pod, 'os')) return [causes.forbidden(at, 'may not be set for containers with empty `spec.os.name`')];
  const signals = SIGNALS.get(text(part(pod, 'os').name));
  return signals === undefined ? [] : oneOf(lifecycle.stopSignal, at, signals);
}

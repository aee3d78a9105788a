import { UsageError } from '../usage.ts';
import { flagGroup, type ParsedFlags } from './group.ts';
import { bool, checked, string } from './values.ts';

/** An empty name, as from an unset shell variable, would mean no context. */
export const contextName = checked(
  string('NAME'),
  (name) => !/^[^\s\p{Cc}]+$/u.test(name) && 'must not be empty or have spaces',
);

export const contextFlags = flagGroup({
  'add-context': {
    type: bool,
    default: 'false',
    help: 'add a context to your kubeconfig ($KUBECONFIG, else ~/.kube/config), and switch to it',
  },
  'context-name': { type: contextName, help: 'its name; by default gunwale-CLUSTER' },
});

export interface ContextFlags {
  addContext?: boolean | undefined;
  contextName?: string | undefined;
}

/** Undefined if the flags ask for no context. Throws UsageError. */
export function contextNameOf(flags: ContextFlags, cluster: string, user?: string): string | undefined {
  if (flags.addContext) return flags.contextName ?? `${user === undefined ? '' : `${user}@`}gunwale-${cluster}`;
  if (flags.contextName !== undefined) throw new UsageError('--context-name needs --add-context.');
  return undefined;
}

/** Throws UsageError. */
export function refuseContextFlags({ values }: ParsedFlags): void {
  const name = Object.keys(contextFlags.flags).find((flag) => values[flag]);
  if (name !== undefined) throw new UsageError(`--${name} does not apply to a throwaway cluster: omit it.`);
}

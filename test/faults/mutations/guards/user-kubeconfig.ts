/** Adding or removing a context never damages the user's kubeconfig. */
import type { Guard } from '../guards.ts';

const TESTS = 'test/unit/local/contexts.guards.test.ts';
const FOLDER = 'src/local/kubeconfig';

export const guards: Guard[] = [
  {
    guard: "an entry of the user's is not replaced",
    file: `${FOLDER}/contexts.ts`,
    find: 'for (const entry of existing) assertReplaceable(entry, mark);',
    replace: '',
    test: `${TESTS} > an entry > that is the user's own user is never replaced, in any file`,
  },
  {
    guard: "another deployment's entry is not replaced",
    file: `${FOLDER}/contexts.ts`,
    find: ' && isSameDeployment(mark, wanted)',
    replace: '',
    test: `${TESTS} > an entry > of another deployment is replaced only if its data folder is gone`,
  },
  {
    guard: "a context of the user's is not removed",
    file: 'src/cli/context.ts',
    find: '(markOf(fields) ? name : [])',
    replace: 'name',
    test: `${TESTS} > an entry > that is the user's own is never removed`,
  },
  {
    guard: 'a cluster or user that is still in use is not removed',
    file: `${FOLDER}/contexts.ts`,
    find: 'if (user === undefined) file.remove',
    replace: 'file.remove',
    test: `${TESTS} > an entry > stays while a context of the user's own needs it`,
  },
  {
    guard: "a deletion leaves other deployments' contexts",
    file: `${FOLDER}/context-upkeep.ts`,
    find: 'isSameDeployment(mark, deployment) && ',
    replace: '',
    test: `${TESTS} > upkeep > a deletion removes only that cluster's contexts`,
  },
  {
    guard: "a start does not send another folder's credentials to its server",
    file: `${FOLDER}/context-upkeep.ts`,
    find: ' || mark.data !== deployment.data',
    replace: '',
    test: `${TESTS} > upkeep > a start moves only its own folder's contexts to its address`,
  },
  {
    guard: 'a deletion does not point kubectl at the earlier cluster',
    file: `${FOLDER}/context-upkeep.ts`,
    find: 'isGone, false)',
    replace: 'isGone, true)',
    test: `${TESTS} > the current context > is cleared when its cluster is deleted`,
  },
  {
    guard: 'an edit that would change anything else is refused',
    file: `${FOLDER}/user-file.ts`,
    find: '!isDeepStrictEqual(after, expected)',
    replace: 'false',
    test: `${TESTS} > the text > with an alias of a list is refused and left as it is`,
  },
  {
    guard: 'a new kubeconfig is private',
    file: `${FOLDER}/user-file.ts`,
    find: 'mode: 0o600',
    replace: 'mode: 0o700',
    test: `${TESTS} > the file > is ~/.kube/config without KUBECONFIG, and a new one is private`,
  },
  {
    guard: "kubectl's lock is respected",
    file: `${FOLDER}/transaction.ts`,
    find: 'if (missing === undefined) {',
    replace: 'if (true) {',
    test: `${TESTS} > the file > is not written while another program has its lock`,
  },
];

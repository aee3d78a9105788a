/** A kubeconfig never gives a command or a webhook more rights than it says. */
import type { Guard } from '../guards.ts';

const KUBECONFIG = 'test/unit/cli/kubeconfig.test.ts';
const SPARSE = 'test/unit/local/sparse-kubeconfig.test.ts';

export const guards: Guard[] = [
  {
    guard: "a kubeconfig's impersonation fields are read",
    file: 'src/cli/shared/kubeconfig.ts',
    find: ', ...(impersonation && { impersonation })',
    replace: '',
    test: `${KUBECONFIG} > the client of a kubeconfig sends its impersonation fields`,
  },
  {
    guard: 'the client sends the impersonation headers',
    file: 'src/cli/shared/client.ts',
    find: '        ...this.target.impersonation,\n',
    replace: '',
    test: `${KUBECONFIG} > the client of a kubeconfig sends its impersonation fields`,
  },
  {
    guard: 'other commands refuse a kubeconfig that impersonates',
    file: 'src/cli/shared/target.ts',
    find: 'if (connection.impersonation)',
    replace: 'if (false)',
    test: `${KUBECONFIG} > management commands and webhooks refuse as: ann`,
  },
  {
    guard: 'webhooks refuse a kubeconfig that impersonates',
    file: 'src/local/kubeconfig/webhook.ts',
    find: 'field !== undefined',
    replace: 'false',
    test: `${KUBECONFIG} > management commands and webhooks refuse as-groups: [a]`,
  },
  {
    guard: 'a YAML merge hides no impersonation field',
    file: 'src/local/kubeconfig/reader.ts',
    find: 'merge: true',
    replace: 'merge: false',
    test: `${KUBECONFIG} > management commands and webhooks refuse password: no, <<: {as: ann}`,
  },
  {
    guard: 'repeated names are refused',
    file: 'src/local/kubeconfig/reader.ts',
    find: '.size === list.length',
    replace: '.size <= list.length',
    test: `${KUBECONFIG} > commands refuse the user {token: t}}, {name: a, user: {token: u}`,
  },
  {
    guard: "a user without fields does not get the default user's credentials",
    file: 'src/local/kubeconfig/webhook.ts',
    find: 'users.map(',
    replace: 'users.filter(({ user }) => Object.values(shownBy(user, path)).some(Boolean)).map(',
    test: `${SPARSE} > an admission webhook whose user has no fields does not get the default's credentials`,
  },
];

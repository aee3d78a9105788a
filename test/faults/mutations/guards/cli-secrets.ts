/** Secrets that the command must neither print nor leave behind. */
import type { Guard } from '../guards.ts';

export const guards: Guard[] = [
  {
    guard: 'a stray argument, which may be a secret, is not printed',
    file: 'src/cli/suggestions.ts',
    find: 'excess !== undefined',
    replace: 'false',
    test: 'test/unit/cli/habits.test.ts > a suggestion follows > a stray argument is counted, and not printed',
  },
  {
    guard: 'a stray argument of egress is not printed',
    file: 'src/local/commands/egress.ts',
    find: "'ERR_PARSE_ARGS_UNEXPECTED_POSITIONAL'",
    replace: "''",
    test: 'test/unit/cli/habits.test.ts > a suggestion follows > a stray argument of egress, which may be its key, is not printed',
  },
  {
    guard: 'a key of egress that looks like a flag is not printed',
    file: 'src/local/commands/egress.ts',
    find: 'unknown.length >= MIN_KEY_LENGTH',
    replace: 'false',
    test: 'test/unit/cli/habits.test.ts > a suggestion follows > a key of egress that begins with a dash is not printed',
  },
  {
    guard: "a file's contents in place of its name are not printed",
    file: 'src/local/usage.ts',
    find: '/\\n.|-----BEGIN|',
    replace: '/',
    test: 'test/unit/cli/secret-files.test.ts > a short key in place of its name is not printed',
  },
  {
    guard: "a secret of one line in place of its file's name is not printed",
    file: 'src/local/files/files.ts',
    find: 'if (existsSync(path)) return unreadableFile',
    replace: 'return unreadableFile',
    test: 'test/unit/cli/secret-files.test.ts > a secret in place of the root key file is not printed',
  },
  {
    guard: "a kubeconfig's text is not printed as a list of files",
    file: 'src/cli/shared/kubeconfig.ts',
    find: 'if (isFileContents(list)) return [list];',
    replace: '',
    test: "test/unit/cli/secret-files.test.ts > a kubeconfig's text in place of its name is not printed",
  },
  {
    guard: "a stray URL's credentials are not printed",
    file: 'src/local/usage.ts',
    find: ".replace(/^[^-].*@/s, '…@')",
    replace: '',
    test: 'test/unit/local/flags/parse.test.ts > --node-registry= https://user:a=secret@r.test is refused',
  },
  {
    guard: "an unknown flag's value is not printed",
    file: 'src/local/usage.ts',
    find: ".replace(/(?<=.)=.*/s, '')",
    replace: '',
    test: 'test/unit/local/flags/parse.test.ts > --password=secret is refused',
  },
  {
    guard: 'the rest of a value after an @ is not printed',
    file: 'src/local/usage.ts',
    find: ".replace(/^(?!-)(?:[^\\s=:]*=|[^\\s?]*[\\s?])[^@]*@.*/s, '…')",
    replace: '',
    test: 'test/unit/cli/habits.test.ts > a suggestion follows > an option and its value in one argument, and the value is not printed',
  },
  {
    guard: 'a value that shares an argument with its flag is not printed',
    file: 'src/local/usage.ts',
    find: ".replace(/(?<=\\S)\\s.*/s, ' …')",
    replace: '',
    test: 'test/unit/cli/habits.test.ts > a suggestion follows > an option and its value in one argument, and the value is not printed',
  },
  {
    guard: 'a temporary folder, which may hold secrets, is removed completely',
    file: 'src/local/platform/files.ts',
    find: 'attempts < REMOVE_ATTEMPTS',
    replace: 'attempts < 1',
    test: 'test/unit/local/remove-folder.test.ts > a folder is removed although the first attempt stops at an entry that another process has removed',
  },
];

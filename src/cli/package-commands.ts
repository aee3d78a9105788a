/** The commands that the standalone client lacks. Most need workerd or wrangler. */
export const PACKAGE_COMMANDS: readonly string[] = [
  'start',
  'run',
  'envtest',
  'dev',
  'egress',
  'login',
  'deploy',
  'destroy',
  'root-key',
  'defrag',
];

// npm's `prepare` script: builds the bundles that a packed or git-installed package ships with.
import { existsSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { fail, root, update } from './launch.mjs';

/** For `npm install --global GIT_URL`, npm links the installation to its temporary clone, which it then deletes. */
function isLinkedTemporaryClone() {
  const { _PACOTE_NO_PREPARE_: gitInstall, npm_config_global_prefix: prefix = '' } = process.env;
  const installed = join(prefix, 'lib/node_modules/gunwale');
  return gitInstall !== undefined && existsSync(installed) && realpathSync(installed) === realpathSync(root);
}

if (isLinkedTemporaryClone())
  fail('A global install from a git URL needs a flag. Run: npm install -g --install-links GIT_URL');
await update();

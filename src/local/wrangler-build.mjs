// The build command of wrangler.toml. wrangler reads .dev.vars after it, so a first `wrangler dev` is configured in time.

import { writeTables } from './build/tables.mjs';
import { writeDescriptions } from './descriptions.mjs';
import { continueIn, PROGRAM, root, update } from './launch.mjs';

writeDescriptions(root);
writeTables(root);
const isDev = process.env.WRANGLER_COMMAND === 'dev';
await update(['assets/console/index.html', 'assets/client/gunwale.cjs', isDev ? 'local.mjs' : 'cluster.txt']);
// `gunwale dev` has written its own configuration.
if (isDev && !process.env.GUNWALE_DEV) await continueIn(undefined, [PROGRAM, 'configure-wrangler-dev']);

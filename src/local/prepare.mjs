// npm's `prepare` script: builds the bundles that a packed or git-installed package ships with.
import { update } from './launch.mjs';

await update();

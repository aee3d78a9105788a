#!/usr/bin/env node
// Entry point of the npm scripts. Without a command it starts a cluster.
import { launch } from './launch.mjs';

const args = process.argv.slice(2);
await launch(args.length === 0 || args[0].startsWith('-') ? ['start', ...args] : args);

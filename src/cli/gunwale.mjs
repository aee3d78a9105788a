#!/usr/bin/env node
import { launch } from '../local/launch.mjs';

await launch(process.argv.slice(2));

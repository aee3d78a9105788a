import { check } from './check.ts';
import { conformance, endToEnd, test } from './test.ts';

const commands: Record<string, (args: string[]) => Promise<number>> = { check, test, conformance, e2e: endToEnd };
const [name = '', ...args] = process.argv.slice(2);
const command = commands[name];
if (command === undefined) throw new Error(`Unknown command ${name}.`);
process.exitCode = await command(args);

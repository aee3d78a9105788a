/** Two modules protect a whole process as a side effect of loading, so nothing else shows that an import is missing. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';

const importsOf = (file: string): string[] =>
  readFileSync(join(import.meta.dirname, '../../..', file), 'utf8').match(/^import [^;]*;/gm) ?? [];

test.each(['src/worker.ts', 'src/local/worker/main.ts', 'src/deployment/isolates/main.ts', 'durable-objects/main.ts'])(
  '%s freezes the prototypes first',
  (file) => expect(importsOf(file)[0]).toMatch(/\/util\/freeze-prototypes\.ts';$/),
);

test.each(['src/cli/main.ts', 'src/cli/standalone.ts', 'src/testing/server/main.ts'])(
  '%s loads the polyfills',
  (file) => expect(importsOf(file)).toContainEqual(expect.stringMatching(/\/local\/polyfills\.ts';$/)),
);

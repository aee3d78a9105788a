// Makes the console's static assets from its bundle: one page, and the headers that it is served with.
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export const TEMPLATE = 'src/console/index.html';

const hashOf = (text) => `'sha256-${createHash('sha256').update(text).digest('base64')}'`;

/** By hash and not by `'self'`, because tenants' proxies serve scripts and styles from the same host. */
const headersOf = (script, style) => ({
  'Content-Security-Policy': [
    "default-src 'none'",
    `script-src ${hashOf(script)}`,
    `style-src ${hashOf(style)}`,
    'img-src data:',
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join('; '),
  'Cross-Origin-Opener-Policy': 'same-origin',
  'Referrer-Policy': 'no-referrer',
  'X-Content-Type-Options': 'nosniff',
  'Cache-Control': 'no-cache',
});

/** Writes `_headers` into build/assets and returns the page. `outputFiles` are esbuild's. */
export function consolePage(root, outputFiles) {
  const [script, style] = ['.js', '.css'].map((end) => outputFiles.find(({ path }) => path.endsWith(end)).text);
  const lines = Object.entries(headersOf(script, style)).map(([name, value]) => `  ${name}: ${value}\n`);
  const temporary = join(root, `build/${process.pid}-headers`);
  mkdirSync(join(root, 'build/assets/console'), { recursive: true });
  writeFileSync(temporary, `/console/\n${lines.join('')}`);
  renameSync(temporary, join(root, 'build/assets/_headers'));
  return readFileSync(join(root, TEMPLATE), 'utf8')
    .replace('</head>', () => `<style>${style}</style></head>`)
    .replace('</body>', () => `<script type="module">${script}</script></body>`);
}

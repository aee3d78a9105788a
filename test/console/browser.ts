/** A real Chromium. A test fails if its pages report an error that it did not expect. */
import { join } from 'node:path';
import axe from 'axe-core';
import { type Browser, type BrowserContextOptions, chromium, type Locator, type Page } from 'playwright-core';
import { afterAll, expect, onTestFinished } from 'vitest';
import { projectFile } from '../../src/local/project.ts';
import { chromiumPath } from '../runner/chromium.ts';

const SCREENSHOTS = projectFile('node_modules/.cache/gunwale/console');
const DESKTOP = { width: 1280, height: 860 };
const PHONE = { width: 360, height: 740 };

let browser: Promise<Browser> | undefined;
afterAll(async () => (await browser)?.close());

export interface Visit {
  page: Page;
  /** Chromium logs an error for every failed request. */
  expectErrors(...patterns: RegExp[]): void;
}

/** Opens a URL in a new profile. */
export async function visit(url: string, options: BrowserContextOptions = {}): Promise<Visit> {
  // With `ignoreHTTPSErrors` alone, no service worker could register.
  browser ??= chromium.launch({ executablePath: chromiumPath(), args: ['--ignore-certificate-errors'] });
  const context = await (await browser).newContext({ viewport: DESKTOP, reducedMotion: 'reduce', ...options });
  context.setDefaultTimeout(60_000);
  const errors: string[] = [];
  const expected: RegExp[] = [];
  context.on('weberror', (event) => errors.push(String(event.error())));
  context.on('console', (message) => {
    if (['error', 'warning'].includes(message.type())) errors.push(`${message.text()} ${message.location().url}`);
  });
  context.on('dialog', (dialog) => errors.push(`a script opened a dialog: ${dialog.message()}`));
  const page = await context.newPage();
  onTestFinished(async ({ task }) => {
    const unexpected = errors.filter((error) => !expected.some((pattern) => pattern.test(error)));
    if (task.result?.state === 'fail' && !page.isClosed())
      await page.screenshot({
        path: join(SCREENSHOTS, 'failed', `${task.name.replace(/\W+/g, '-').slice(0, 60)}.png`),
      });
    await context.close();
    expect(unexpected, 'errors in the browser').toEqual([]);
  });
  await page.goto(url);
  return { page, expectErrors: (...patterns) => expected.push(...patterns) };
}

export const sees = (within: Page | Locator, text: string | RegExp): Promise<void> =>
  within.getByText(text).first().waitFor();

export const button = (within: Page | Locator, name: string | RegExp): Locator =>
  within.getByRole('button', { name, exact: true });

export const link = (within: Page | Locator, name: string): Locator => within.getByRole('link', { name, exact: true });

export const row = (within: Page | Locator, text: string | RegExp): Locator =>
  within.locator('tbody tr').filter({ hasText: text });

/** Moves to a page of the console as the address bar does. */
export const go = (page: Page, route: string): Promise<unknown> => page.goto(`${page.url().split('#')[0]}#${route}`);

/** Checks the page with axe in both themes and at phone width, and saves a screenshot of each. */
export async function audit(page: Page, name: string): Promise<void> {
  if (!(await page.evaluate('"axe" in window'))) await page.evaluate(axe.source);
  for (const variant of ['dark', 'phone', 'light'] as const) {
    const colorScheme = variant === 'dark' ? 'dark' : 'light';
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize(variant === 'phone' ? PHONE : DESKTOP);
    await page.locator(`html[data-theme=${colorScheme}]`).waitFor();
    const { violations } = await page.evaluate<axe.AxeResults>(
      "axe.run({ preload: false, resultTypes: ['violations'] })",
    );
    const findings = violations.flatMap(({ id, nodes }) =>
      nodes.map((node) => `${id}: ${node.html} ${node.failureSummary}`),
    );
    // With the default, Playwright adds a style sheet that the page's policy rejects.
    await page.screenshot({ path: join(SCREENSHOTS, `${name}.${variant}.png`), caret: 'initial' });
    expect(findings, `${name}, ${variant}`).toEqual([]);
    expect(
      await page.evaluate('document.documentElement.scrollWidth - innerWidth'),
      `${name} overflows`,
    ).toBeLessThanOrEqual(0);
  }
}

import { join } from 'node:path';
import AxeBuilder from '@axe-core/playwright';
import { test as base, expect, type Page } from '@playwright/test';
import { Agent, rootToken } from './agent';

export { expect };

/** Must appear literally wherever the UI shows user text. */
export const markup = '<img src=x onerror=alert(1)>';

interface TestFixtures {
  /** Opens a URL as a logged-in user; '' is the anonymous token. `prefix` is the path that a proxy strips. */
  open: (url: string, token?: string, prefix?: string) => Promise<void>;
}

interface WorkerFixtures {
  /** The client agent "client-1" of a cluster with three servers. All tests share it, so each uses names of its own. */
  agent: Agent;
}

export const test = base.extend<TestFixtures, WorkerFixtures>({
  agent: [
    // eslint-disable-next-line no-empty-pattern -- Playwright requires the pattern
    async ({}, use) => {
      const servers: Agent[] = [];
      for (const name of ['server-1', 'server-2', 'server-3']) {
        servers.push(await Agent.start(name, { server: true, bootstrap_expect: 3, retry_join: servers.map((s) => s.lan) }));
      }
      const client = await Agent.start('client-1', { retry_join: servers.map((s) => s.lan) });
      await client.waitForNodes(4);
      await use(client);
      await Promise.all([client, ...servers].map((agent) => agent.stop()));
    },
    { scope: 'worker' },
  ],
  open: async ({ page, agent }, use) => {
    const errors: string[] = [];
    page.on('pageerror', (error) => errors.push(error.message));
    page.on('console', (message) => {
      if (/Content.Security.Policy|Trusted/.test(message.text())) errors.push(message.text());
    });
    await use(async (path, token = rootToken, prefix = '') => {
      const url = new URL(path, agent.url);
      await page.goto(`${url.origin}/v1/`);
      await page.evaluate(
        ({ prefix, token }) => {
          sessionStorage.setItem(`lictor-token${prefix}`, token);
          for (const storage of [sessionStorage, localStorage]) storage.setItem(`lictor-login${prefix}`, 'test');
        },
        { prefix, token },
      );
      await page.goto(url.href);
    });
    expect(errors, 'script errors and CSP violations').toEqual([]);
  },
});

/** Checks a loaded page for accessibility violations, and saves a screenshot if SCREENSHOTS names a directory. */
export async function audit(page: Page, name: string) {
  await expect(page.locator('[aria-busy=true]')).toHaveCount(0);
  if (process.env.SCREENSHOTS)
    await page.screenshot({ path: join(process.env.SCREENSHOTS, `${name}.png`), fullPage: true, caret: 'initial' });
  const { violations } = await new AxeBuilder({ page }).setLegacyMode().analyze();
  expect(violations.map(({ id, nodes }) => `${id}: ${nodes.map((node) => node.html).join(' ')}`)).toEqual([]);
}

/** Audits the page in dark mode at the width of a phone, where it must not scroll sideways. */
export async function auditNarrow(page: Page, name: string) {
  const viewport = page.viewportSize()!;
  await page.setViewportSize({ width: 375, height: 800 });
  await page.emulateMedia({ colorScheme: 'dark' });
  await audit(page, `${name}-narrow`);
  expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(375);
  await page.setViewportSize(viewport);
  await page.emulateMedia({ colorScheme: 'light' });
}

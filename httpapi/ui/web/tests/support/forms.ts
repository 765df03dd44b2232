import type { Page } from '@playwright/test';
import { expect } from './fixtures';
import { button } from './kv';

export const field = (page: Page, label: string) => page.getByLabel(label, { exact: true });

/** Submits a form, and expects one error, which is at the field. */
export async function refused(page: Page, submit: string, label: string, message: string | RegExp) {
  await button(page, submit).click();
  await expect(field(page, label)).toHaveAccessibleDescription(message);
  await expect(page.getByRole('alert')).toHaveCount(1);
}

/** Lets the next write to a URL succeed without a response, and clicks the button again once the form says so. */
export async function submitTwice(page: Page, url: RegExp, submit: string) {
  await page.route(url, async (route) => {
    if (route.request().method() === 'GET') return route.continue();
    await route.fetch();
    await route.abort();
  });
  await button(page, submit).click();
  await expect(page.getByRole('alert')).toContainText('may have been applied');
  await page.unroute(url);
  await button(page, submit).click();
}

import type { Page } from '@playwright/test';
import { expect } from './fixtures';

export const account = (page: Page) => page.getByRole('region', { name: 'Account' });

export async function logIn(page: Page, secret: string) {
  await account(page)
    .getByRole('button', { name: /Log in|Switch token/ })
    .click();
  await page.getByLabel('ACL token').fill(secret);
  await page.keyboard.press('Enter');
  await expect(page.getByRole('dialog')).toHaveCount(0);
}

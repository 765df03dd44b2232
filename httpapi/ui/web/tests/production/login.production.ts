import { expect, test } from '@playwright/test';

test('the UI token shows a service that is hidden without it', async ({ page }) => {
  const service = page.getByRole('main').getByRole('link', { name: 'web', exact: true });
  const logIn = page.getByRole('region', { name: 'Account' }).getByRole('button', { name: 'Log in' });
  await page.goto(process.env.UI_URL ?? '');
  await expect(logIn).toBeVisible();
  await page.goto(`${process.env.UI_URL}dc1/services`);
  await expect(logIn).toBeVisible();
  await expect(service).toHaveCount(0);

  await logIn.click();
  await page.getByLabel('ACL token').fill(process.env.UI_TOKEN ?? '');
  await page.keyboard.press('Enter');
  await service.click();
  await expect(page.getByRole('main')).toContainText('10.0.0.11:8080');
});

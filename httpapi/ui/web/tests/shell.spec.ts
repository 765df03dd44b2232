import { audit, expect, test } from './support/fixtures';

test('an unknown address says so', async ({ page, open }) => {
  await open('/ui/dc1/nothing');
  await expect(page.getByRole('heading', { name: 'Page not found' })).toBeVisible();
  await audit(page, 'not-found');
});

test('an unknown datacenter links to the local one', async ({ page, open }) => {
  await open('/ui/nowhere/overview');
  await expect(page.getByRole('heading', { name: 'Unknown datacenter' })).toBeVisible();
  await audit(page, 'unknown-datacenter');
  await page.getByRole('link', { name: 'go to dc1' }).click();
  await expect(page.getByRole('table', { name: 'Servers' })).toBeVisible();
});

test('skip link, theme and narrow menu', async ({ page, open }) => {
  await open('/ui/dc1/overview');
  await expect(page.getByText('Agent client-1')).toBeVisible();
  await page.keyboard.press('Tab');
  await expect(page.getByRole('link', { name: 'Skip to content' })).toBeInViewport();
  await page.keyboard.press('Enter');
  await expect(page.getByRole('main')).toBeFocused();

  const [body, dark] = [page.locator('body'), 'rgb(16, 19, 24)'];
  await page.getByLabel('Theme').selectOption('dark');
  await page.reload();
  await expect(body).toHaveCSS('background-color', dark);
  await page.emulateMedia({ colorScheme: 'dark' });
  await page.getByLabel('Theme').selectOption('light');
  await expect(body).not.toHaveCSS('background-color', dark);
  await page.getByLabel('Theme').selectOption('system');
  await expect(body).toHaveCSS('background-color', dark);

  await page.setViewportSize({ width: 390, height: 800 });
  const menu = page.getByRole('navigation', { name: 'Sections' });
  await expect(menu).toBeHidden();
  await page.getByRole('button', { name: 'Menu' }).click();
  await audit(page, 'narrow-dark');
  expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(390);
  await menu.getByRole('link', { name: 'Nodes' }).click();
  await expect(menu).toBeHidden();
});

test('every section loads from the agent alone', async ({ page, open, agent }) => {
  const origins = new Set<string>();
  page.on('request', (request) => origins.add(new URL(request.url()).origin));
  await open('/ui/');
  const links = page.getByRole('navigation', { name: 'Sections' }).getByRole('link');
  await expect(links).toHaveCount(11);
  for (const link of await links.all()) {
    await link.click();
    await expect(page.getByRole('heading', { level: 1 })).toBeVisible();
    await expect(page.locator('[aria-busy=true]')).toHaveCount(0);
  }
  expect([...origins]).toEqual([agent.url]);
  const licenses = await page.request.get(agent.url + (await page.getByRole('link', { name: 'Licenses' }).getAttribute('href')));
  expect(await licenses.text()).toMatch(/preact.*Permission is hereby granted/s);
});

test('a page that fails to render recovers on navigation', async ({ page, agent }) => {
  await page.route('**/v1/agent/security', (route) => route.fulfill({ json: {} }));
  await page.goto(`${agent.url}/ui/dc1/overview`);
  await expect(page.getByRole('heading', { name: 'This page failed to render' })).toBeVisible();
  await page.unrouteAll();
  await page.getByRole('link', { name: 'Overview' }).click();
  await expect(page.getByRole('region', { name: 'Security findings' })).toContainText('agent:read');
});

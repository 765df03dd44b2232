import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Page } from '@playwright/test';
import { expect, test } from '../support/fixtures';
import { link } from '../support/kv';
import { startMesh } from './mesh';
import { playIncidents, registerServices, sendTraffic, writeConfig } from './shop';

const directory = join(import.meta.dirname, '../../../../../docs/guides/ui');
const maxBytesPerRow = 170;

async function takePicture(page: Page, name: string) {
  await expect(page.locator('[aria-busy=true]')).toHaveCount(0);
  await page.mouse.move(0, 0);
  const png = await page.screenshot({ caret: 'initial' });
  expect.soft(png.length, `size of ${name}.png`).toBeLessThan(maxBytesPerRow * page.viewportSize()!.height);
  await writeFile(join(directory, `${name}.png`), png);
}

/** Backdates the health events, because the cluster is seconds old and the strips show a day. Events without an age become two days old. */
async function backdateHistory(page: Page, ages: Map<number, number>) {
  const now = Date.now();
  await page.route('**/v1/health/history*', async (route) => {
    const response = await route.fetch();
    const events = (await response.json()) as { Index: number }[];
    const json = events.map((event) => ({ ...event, Time: new Date(now - (ages.get(event.Index) ?? 48 * 60) * 60_000) }));
    await route.fulfill({ response, json });
  });
}

test('take the pictures of the UI guide', async ({ page, open, agent }) => {
  await registerServices(agent);
  await writeConfig(agent);
  await backdateHistory(page, await playIncidents(agent));
  const stopTraffic = new AbortController();
  const traffic = sendTraffic(agent, stopTraffic.signal);

  await open('/ui/dc1/services/payments');
  await expect(page.getByText('Critical for 42 min')).toBeVisible();
  await takePicture(page, 'service');

  await open('/ui/dc1/kv/config/checkout/app.yaml/edit');
  await link(page, 'History').click();
  await expect(page.getByRole('insertion')).toContainText('500ms');
  await takePicture(page, 'kv-history');

  await open('/ui/dc1/overview');
  await expect(page.getByRole('region', { name: 'Failing checks' })).toContainText('payments');
  await takePicture(page, 'overview');

  await page.waitForTimeout(15_000); // Let the traffic outweigh the requests that set up the cluster.
  await open('/ui/dc1/top');
  await expect(page.getByRole('table', { name: 'Top Tokens' })).toContainText('price-importer');
  await takePicture(page, 'top');

  stopTraffic.abort();
  await traffic;
  await page.unrouteAll({ behavior: 'ignoreErrors' });
});

test('take the picture of the topology', async ({ page, open }) => {
  test.setTimeout(420_000);
  const mesh = await startMesh();
  try {
    await page.waitForTimeout(240_000); // Rates are averages over two minutes, and the sparklines need some history.
    await open(`${mesh.url}/ui/dc1/services/checkout/topology`);
    await expect(page.getByRole('list', { name: 'Upstreams' })).toContainText('Denied');
    await expect(page.getByRole('listitem').filter({ hasText: 'requests/s' })).toHaveCount(5);
    await page.setViewportSize({ width: 1280, height: await page.evaluate(() => document.documentElement.scrollHeight) });
    await takePicture(page, 'topology');
  } finally {
    await mesh.stop();
  }
});

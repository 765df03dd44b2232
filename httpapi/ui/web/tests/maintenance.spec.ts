import type { Page } from '@playwright/test';
import { audit, expect, markup, test } from './support/fixtures';

async function submit(page: Page, action: 'Drain' | 'End maintenance', reason?: string) {
  await page.getByRole('button', { name: action }).click();
  if (reason) await page.getByLabel('Reason').fill(reason);
  await page.getByRole('dialog').getByRole('button', { name: action }).click();
}

test('drain an instance of the agent that serves the UI', async ({ page, open, agent }) => {
  await agent.api('PUT', '/v1/agent/service/register', { Name: 'mailer', ID: 'mailer/1' });
  for (const path of ['maintenance', 'service/maintenance/mailer%2F1']) {
    await expect(agent.api('PUT', `/v1/agent/${path}?enable=true&expect-node=server-1`)).rejects.toThrow('409');
  }
  const url = '/ui/dc1/services/mailer/instances/client-1/mailer%2F1/health-checks';
  await open(url, await agent.tokenWith('service "mailer" { policy = "write" } node_prefix "" { policy = "read" }'));
  await submit(page, 'Drain', markup);
  await expect(page.getByRole('note')).toContainText(markup);
  expect(await agent.api('GET', '/v1/health/service/mailer?passing')).toEqual([]);
  await open('/ui/dc1/services?status=maintenance');
  await expect(page.getByRole('row', { name: 'mailer' })).toContainText(markup);
  await expect(page.getByRole('row', { name: 'mailer' })).not.toContainText('critical');
  await open(url);
  await submit(page, 'End maintenance');
  await expect.poll(() => agent.api('GET', '/v1/health/service/mailer?passing')).toHaveLength(1);
});

test("drain another agent's node", async ({ page, open, agent }) => {
  await open('/ui/dc1/nodes/server-2');
  await submit(page, 'Drain', 'Kernel upgrade');
  await expect(page.getByRole('note')).toContainText('Kernel upgrade');
  await open('/ui/dc1/nodes?status=maintenance');
  await page.getByRole('row', { name: 'Kernel upgrade' }).getByRole('link', { name: 'server-2' }).click();
  await expect(page.getByRole('main')).toContainText(/Maintenance for \d+ (s|min)/);
  await audit(page, 'node');
  await submit(page, 'End maintenance');
  await expect(page.getByRole('note')).toHaveCount(0);
  expect(JSON.stringify(await agent.api('GET', '/v1/health/node/server-2'))).not.toContain('_node_maintenance');
});

test("a refused drain shows the server's error and keeps the reason", async ({ page, open, agent }) => {
  const ID = "db/1 it's &enable=false";
  await agent.api('PUT', '/v1/catalog/register', { Node: 'drain-1', Address: '192.0.2.1', Service: { Service: 'drain-db', ID } });
  await open(`/ui/dc1/services/drain-db/instances/drain-1/${encodeURIComponent(ID)}`);
  await page.route('**/v1/catalog/maintenance/**', (route) => route.fulfill({ status: 409, body: `refused: ${markup}` }), {
    times: 1,
  });
  await submit(page, 'Drain', 'Disk swap');
  await expect(page.getByRole('alert')).toHaveText(`refused: ${markup}`);
  await expect(page.getByLabel('Reason')).toHaveValue('Disk swap');
  await audit(page, 'drain');

  await page.getByLabel('Reason').press('Enter');
  await expect(page.getByRole('note')).toContainText(`Instance ${ID} is in maintenanceDisk swap`);
  await agent.api('PUT', '/v1/catalog/deregister', { Node: 'drain-1' });
});

import { audit, auditNarrow, expect, markup, test } from './support/fixtures';
import { button, confirm } from './support/kv';

test('top names a heavy caller, sorts, pauses and leads to a quota', async ({ page, open, agent }) => {
  const token = await agent.api<{ AccessorID: string; SecretID: string }>('PUT', '/v1/acl/token', {
    Description: markup,
    Policies: [{ Name: 'global-management' }],
  });
  const headers = { 'X-Consul-Token': token.SecretID };
  for (let i = 0; i < 5; i++) await fetch(`${agent.url}/v1/kv/flood/${i}`, { method: 'PUT', headers, body: 'x'.repeat(400_000) });
  await fetch(`${agent.url}/v1/health/service/flooded`, { headers });
  await open('/ui/dc1/top');
  const tokens = page.getByRole('table', { name: 'Top Tokens' });
  await button(tokens, 'Bytes').click();
  await expect(tokens.getByRole('columnheader', { name: 'Bytes' })).toHaveAttribute('aria-sort', 'descending');
  await expect(page).toHaveURL(/sort=bytes/);
  await expect(tokens.getByRole('link', { name: markup })).toHaveAttribute('href', `/ui/dc1/acls/tokens/${token.AccessorID}`);
  await expect(page.getByRole('main')).not.toContainText(token.SecretID);
  await expect(page.getByRole('link', { name: 'flood/', exact: true })).toHaveAttribute('href', '/ui/dc1/kv/flood/');
  await button(page, 'Pause').click();
  await expect(page.getByText('Paused. As of')).toBeVisible();
  await audit(page, 'top');
  await auditNarrow(page, 'top');

  const report = await agent.api<{ Servers: object[]; Queued: object[]; TotalQueued: number }>(
    'GET',
    '/v1/operator/top?sort=bytes',
  );
  report.Servers.push({ Name: 'server-4', Error: 'connection refused' });
  const queue = page.getByRole('table', { name: 'Queued work' });
  await expect(queue).toBeHidden();
  const backlog = { Server: 'server-1', Source: '10.0.0.7', Kind: 'request', Requests: 74, LongestWaitMs: 2500 };
  report.Queued.push({ ...backlog, Token: token.AccessorID, Description: markup }, { ...backlog, Token: '(hidden)' });
  report.TotalQueued = 148;
  await page.route('**/v1/operator/top*', (route) => route.fulfill({ json: report }));
  await button(page, 'Resume').click();
  await expect(page.getByRole('alert')).toContainText('server-4: connection refused');
  await expect(page.getByText('148 requests are waiting')).toBeVisible();
  await expect(queue.getByRole('link')).toHaveAttribute('href', `/ui/dc1/acls/tokens/${token.AccessorID}`);
  await expect(queue.getByRole('row').filter({ hasText: markup })).toContainText(/10\.0\.0\.7.*server-1.*request.*74.*2,500 ms/);

  await page.getByRole('link', { name: `Create quota for ${token.AccessorID}` }).click();
  await page.getByLabel('Name', { exact: true }).fill('from-top');
  await page.getByLabel('Writes per second').fill('10');
  await confirm(page, 'Save');
  expect(await agent.api('GET', '/v1/operator/quota/from-top')).toMatchObject({ AccessorID: token.AccessorID, MaxWriteRate: 10 });

  await agent.api('PUT', '/v1/operator/quota/from-top', { AccessorID: token.AccessorID, MaxWriteRate: 0.01 });
  for (let i = 0; i < 3; i++) await fetch(`${agent.url}/v1/kv/flood/${i}`, { method: 'PUT', headers });
  await open('/ui/dc1/top');
  const row = tokens.getByRole('row').filter({ hasText: markup });
  await expect(row).toContainText('refused recently');
  await page.setViewportSize({ width: 375, height: 800 });
  expect((await row.getByRole('cell').first().boundingBox())?.width).toBeGreaterThan(200);
  await audit(page, 'top-refused');
  await page.getByRole('link', { name: `Edit quota for ${token.AccessorID}` }).click();
  await expect(page.getByRole('dialog', { name: 'Edit quota from-top' })).toBeVisible();
  await agent.api('DELETE', '/v1/operator/quota/from-top');
  await agent.api('DELETE', '/v1/kv/flood/?recurse');
});

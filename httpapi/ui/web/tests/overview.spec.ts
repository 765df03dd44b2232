import { audit, expect, markup, test } from './support/fixtures';

test('servers, charts, findings and live failing checks', async ({ page, open, agent }) => {
  const card = (name: string) => page.getByRole('region', { name });
  const register = (Status: string) =>
    agent.api('PUT', '/v1/catalog/register', {
      Node: 'overview-1',
      Address: '127.0.0.1',
      Check: { Name: 'disk', Status, Output: markup },
    });
  await open('/ui/dc1/overview');
  const leader = await agent.api<string>('GET', '/v1/status/leader');
  await expect(card('Servers').getByRole('row', { name: leader })).toContainText('leader');
  await expect(card('Servers').getByRole('cell', { name: /\d+ entr/ })).toHaveCount(2);
  await expect(card('Servers')).not.toContainText('1.21.4');
  await expect(card('Failure tolerance')).toContainText('1 server');
  await expect(card('Raft entries')).toContainText(/\d\/s/);
  await expect(card('HTTP requests')).toContainText(/peak [\d.]*[1-9]/, { timeout: 30_000 });
  await expect(card('Heap')).toContainText('iB');
  await expect(card('Security findings')).toContainText('verify_outgoing');

  await register('critical');
  await expect(page.getByRole('searchbox')).toBeVisible();
  await page.keyboard.type('/overview-1');
  await expect(page.getByRole('searchbox')).toHaveValue('overview-1');
  const row = card('Failing checks').getByRole('row', { name: 'overview-1' });
  await expect(row).toContainText(markup);
  await expect(page.getByRole('main').getByRole('heading', { level: 2 }).first()).toHaveText('Failing checks');
  await audit(page, 'overview');
  await register('warning');
  await expect(row).toHaveText([/warning/]);
  await agent.api('PUT', '/v1/catalog/deregister', { Node: 'overview-1' });
  await expect(row).toHaveCount(0);
});

test('each card is denied on its own', async ({ page, open, agent }) => {
  const card = (name: string) => page.getByRole('region', { name });
  await open('/ui/dc1/overview', await agent.tokenWith('operator = "read"'));
  await expect(card('Servers')).toContainText('server-1');
  await expect(card('Security findings')).toContainText('agent:read');
  await open('/ui/dc1/overview', await agent.tokenWith('agent_prefix "" { policy = "read" }'));
  await expect(card('Servers')).toContainText('operator:read');
  await expect(card('Security findings')).toContainText('verify_outgoing');
  await expect(card('Failing checks')).toContainText('visible to your token');
  await audit(page, 'overview-denied');
});

test('a replica difference is shown', async ({ page, open, agent }) => {
  const report = await agent.api<{ Status: string; Servers: object[] }>('POST', '/v1/operator/verify');
  expect(report.Status).toBe('equal');
  const loaded = page.waitForResponse('**/v1/operator/verify*');
  await open('/ui/dc1/overview');
  await loaded;
  await expect(page.getByRole('alert')).toHaveCount(0);

  const diverged = { ...report.Servers[0], Name: markup, Status: 'different', Tables: ['kvs', 'nodes'], Stopped: true };
  await page.route('**/v1/operator/verify*', (route) =>
    route.fulfill({ json: { ...report, Status: 'different', Servers: [diverged, ...report.Servers.slice(1)] } }),
  );
  await page.reload();
  await expect(page.getByRole('alert')).toContainText(`${markup} differs in kvs, nodes. It was told to stop`);
  await audit(page, 'overview-replicas');
});

import { Agent } from './support/agent';
import { audit, auditNarrow, expect, test } from './support/fixtures';
import { button, confirm, link } from './support/kv';

test('external nodes and cluster registrations are labeled and counted', async ({ page, open }) => {
  const agent = await Agent.start('runner', {
    server: true,
    bootstrap: true,
    external_checks: { enabled: true, allowed_cidrs: ['127.0.0.0/8'] },
    cluster_registration: { enabled: true },
  });
  try {
    await agent.waitForNodes(1);
    await expect(() => agent.api('GET', '/v1/health/history')).toPass({ timeout: 30_000 });
    await agent.api('PUT', '/v1/catalog/register', {
      Node: 'database',
      Address: '127.0.0.1',
      NodeMeta: { 'external-node': 'true' },
      Service: { Service: 'orders', ID: 'orders-db' },
      Check: { Name: 'tcp', ServiceID: 'orders-db', Definition: { TCP: new URL(agent.url).host, Interval: '1s' } },
    });
    const instance = {
      Name: 'orders',
      ID: 'orders-app',
      Address: '127.0.0.2',
      Port: 80,
      Check: { TTL: '1h', Status: 'passing' },
    };
    await expect(() => agent.api('PUT', '/v1/agent/service/register', instance)).toPass({ timeout: 30_000 });
    const row = (name: string) => page.getByRole('row', { name });

    await open(`${agent.url}/ui/dc1/services/orders`);
    await expect(row('orders-db')).toContainText(/Passing for \d.*database External/);
    await expect(row('orders-app')).toContainText(/_cluster Registered with the cluster.*127.0.0.2:80/);
    await audit(page, 'agentless-service');
    await auditNarrow(page, 'agentless-service');
    await link(page, 'orders-app').click();
    await expect(page.getByRole('main')).toContainText(/Registered with the cluster.*Passing for/);
    await button(page, 'Drain').click();
    await confirm(page, 'Drain');
    await expect(page.getByRole('note')).toContainText('Instance orders-app is in maintenance');
    await link(page, '_cluster').click();
    await expect(page.getByRole('main')).toContainText(/_clusterRegistered with the cluster.*orders-app/);
    await expect(page.getByRole('term')).not.toContainText([/Address|DNS name/]);
    await audit(page, 'agentless-node');
    await open(`${agent.url}/ui/dc1/nodes`);
    await expect(row('_cluster')).toContainText('Registered with the cluster');
    await expect(row('database')).toContainText('External');
    await expect(row('runner')).not.toContainText(/External|Registered/);

    await open(`${agent.url}/ui/dc1/overview`);
    const card = page.getByRole('region', { name: 'Server-side checks' });
    await expect(card.getByRole('definition')).toHaveText(['1', '1']);
    await expect(card.getByRole('cell')).toHaveText(['runner', '1']);
    await expect(card.getByRole('note')).toHaveCount(0);
  } finally {
    await agent.stop();
  }
});

test('the Overview warns when checks run twice or not at all', async ({ page, open }) => {
  const card = page.getByRole('region', { name: 'Server-side checks' });
  const loaded = page.waitForResponse('**/v1/operator/server-checks*');
  await open('/ui/dc1/overview');
  await loaded;
  await expect(page.getByRole('region', { name: 'Servers' })).toContainText('server-1');
  await expect(card).toHaveCount(0);
  for (const [Servers, ConsulESM, text] of [
    [[], false, /No server runs the 36 network checks.*does not change/],
    [[], true, /No server runs the 36 network checks.*consul-esm is registered/],
    [[{ Name: 'server-1', Checks: 36 }], true, /consul-esm is registered too/],
  ] as const) {
    const json = { Servers, Checks: 36, Heartbeats: 500, ConsulESM };
    await page.route('**/v1/operator/server-checks*', (route) => route.fulfill({ json }));
    await page.reload();
    await expect(card.getByRole('note')).toContainText(text);
  }
  await audit(page, 'overview-server-checks');
});

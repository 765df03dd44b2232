import { audit, auditNarrow, expect, markup, test } from './support/fixtures';

test('browse from the live node list to a node', async ({ page, open, agent }) => {
  const register = (Node: string, fields = {}) =>
    agent.api('PUT', '/v1/catalog/register', { Node, Address: '2001:db8::1', NodeMeta: { rack: markup }, ...fields });
  for (const n of [1, 2]) {
    await register(`rack-${n}`, { Service: { Service: 'storage', Port: 9000 } });
    const Coord = { Vec: [0.003 * n, 0.004 * n, 0, 0, 0, 0, 0, 0], Height: 0.001, Adjustment: 0.0005, Error: 1 };
    await agent.api('PUT', '/v1/coordinate/update', { Node: `rack-${n}`, Coord });
  }
  const rows = page.locator('tbody tr');
  const follow = (name: string) => page.getByRole('link', { name, exact: true }).click();

  await open('/ui/dc1/nodes');
  await page.getByLabel('Search nodes').fill('rack=');
  await expect(rows).toHaveText([/rack-1/, /rack-2/]);
  await register('rack-2', { Check: { Name: 'Disk space', Status: 'warning', Output: markup } });
  await expect(rows).toHaveText([/rack-2.*Warning/, /rack-1/]);
  await audit(page, 'nodes');

  await follow('rack-2');
  await expect(rows.locator('pre')).toHaveText(markup);
  await expect(page.getByText('rack-2.node.dc1.consul')).toBeVisible();
  await follow('Service instances');
  await expect(rows).toHaveText([/storage.*Warning.*\[2001:db8::1\]:9000/]);
  await follow('Metadata');
  await expect(page.getByRole('region', { name: 'Metadata' })).toContainText(markup);
  await follow('Round-trip times');
  await expect(rows.filter({ hasText: 'rack-1' })).toContainText('8.00 ms');
  await audit(page, 'node-rtt');
  await agent.api('PUT', '/v1/catalog/deregister', { Node: 'rack-2' });
  await expect(page.getByText('Node not found')).toBeVisible();

  await open('/ui/nodes', await agent.tokenWith('node "rack-1" { policy = "read" }'));
  await expect(rows).toHaveText([/rack-1/]);
});

test('invalidate a session', async ({ page, open, agent }) => {
  await open('/ui/dc1/nodes/client-1/lock-sessions');
  const { ID } = await agent.api<{ ID: string }>('PUT', '/v1/session/create', { Name: markup, TTL: '1h', Behavior: 'delete' });
  const button = (name: string) => page.getByRole('button', { name, exact: true });
  const row = page.getByRole('row', { name: ID });
  await row.getByRole('button').click();
  await expect(page.getByRole('dialog')).toContainText(`${markup} will be deleted`);
  await button('Cancel').click();
  await audit(page, 'node-sessions');
  expect(await agent.api('GET', `/v1/session/info/${ID}`)).toHaveLength(1);
  await row.getByRole('button').click();
  await button('Invalidate').click();
  await expect(row).toHaveCount(0);
  expect(await agent.api('GET', `/v1/session/info/${ID}`)).toEqual([]);
});

test('node names stay on one line', async ({ page, open, agent }) => {
  const Node = 'ip-10-20-30-40.eu-central-1.compute.internal';
  const Check = { Name: 'ready', ServiceID: 'wrapped', Status: 'critical', Output: 'connection refused '.repeat(20) };
  await agent.api('PUT', '/v1/catalog/register', { Node, Address: '192.0.2.1', Service: { Service: 'wrapped' }, Check });
  for (const path of ['nodes', 'services/wrapped', 'overview']) {
    await open(`/ui/dc1/${path}`);
    for (const width of [375, 1280]) {
      await page.setViewportSize({ width, height: 800 });
      expect((await page.getByRole('link', { name: Node }).first().boundingBox())?.height, `${path} at ${width}`).toBeLessThan(
        30,
      );
      expect(
        await page
          .locator('.table')
          .first()
          .evaluate((e) => e.scrollWidth - e.clientWidth),
        `${path} at ${width}`,
      ).toBe(0);
    }
    await audit(page, `long-name-${path.replace('/', '-')}`);
    await auditNarrow(page, `long-name-${path.replace('/', '-')}`);
  }
  await agent.api('PUT', '/v1/catalog/deregister', { Node });
});

test('the node list shows the version of each agent, and the leader', async ({ page, open, agent }) => {
  const external = 'db "(primary\\';
  await agent.api('PUT', '/v1/catalog/register', { Node: external, Address: '127.0.0.1' });
  const { Servers } = await agent.api<{ Servers: { Node: string; Leader: boolean }[] }>('GET', '/v1/operator/raft/configuration');
  const leader = Servers.find((server) => server.Leader)!.Node;
  const row = (hasText: string | RegExp) => page.locator('tbody tr').filter({ hasText });

  await open('/ui/dc1/nodes', await agent.tokenWith('node_prefix "" { policy = "read" }'));
  await expect(row(/Lictor \d+\.\d+\.\d+/)).toHaveText([/client-1/, /server-1/, /server-2/, /server-3/]);
  await expect(row('Leader')).toContainText([leader]);
  await expect(row('Leader')).toHaveCount(1);
  await expect(row(external)).not.toContainText(/Lictor|Consul/);
  await audit(page, 'node-versions');
  await auditNarrow(page, 'node-versions');

  // Only the members on the page are read.
  const searched = page.waitForResponse(/members.*client-1%29/);
  await page.getByLabel('Search nodes').fill('client-1');
  expect(await (await searched).json()).toHaveLength(1);

  const json = [
    { Name: 'client-1', Status: 1, Tags: { build: '1.16.4:a6d4e2a1' } },
    { Name: 'server-1', Status: 1, Release: '0.12.0', Tags: { build: '1.21.4:47a1ff99' } },
  ];
  await page.route('**/v1/agent/members?*', (route) => route.fulfill({ json }));
  await open('/ui/dc1/nodes');
  await expect(row('client-1')).toContainText('Consul 1.16.4');
  await expect(row('server-1')).toContainText('Lictor 0.12.0');
  await agent.api('PUT', '/v1/catalog/deregister', { Node: external });
});

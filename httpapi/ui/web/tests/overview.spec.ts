import { Agent } from './support/agent';
import { audit, auditNarrow, expect, markup, test } from './support/fixtures';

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

  // The server that was told to stop can be the cause of an outage.
  await page.route('**/v1/status/leader*', (route) => route.fulfill({ contentType: 'application/json', body: '""' }));
  await expect(page.getByRole('region', { name: 'Leader' })).toContainText('Unavailable');
  await expect(page.getByRole('alert')).toContainText(['has no leader', 'differs in kvs, nodes']);
});

test('maintenance is no incident, and every page counts the same', async ({ page, open }) => {
  const card = (name: string) => page.getByRole('region', { name, exact: true });
  const agent = await Agent.start('server', { server: true, bootstrap: true });
  const register = (Node: string, Service?: { Service: string; ID: string; [field: string]: unknown }, Status = 'passing') =>
    agent.api('PUT', '/v1/catalog/register', {
      Node,
      Address: '192.0.2.1',
      Service,
      Check: Service && { Name: `ready-${Service.ID}`, ServiceID: Service.ID, Status },
    });
  const long = 'checkoutpaymentsreconciliationsbatch';
  try {
    await agent.waitForNodes(1);
    await register('drained', { Service: 'web', ID: 'web-1' }, 'critical');
    await register('busy', { Service: 'web', ID: 'web-2' });
    const Proxy = { DestinationServiceName: 'web', DestinationServiceID: 'web-2' };
    await register('busy', { Kind: 'connect-proxy', Service: 'web-proxy', ID: 'web-2-proxy', Port: 21000, Proxy });
    const calling = { DestinationServiceName: 'caller', Upstreams: [{ DestinationName: 'web', LocalBindPort: 9000 }] };
    await register('busy', { Service: 'caller', ID: 'caller' });
    await register('busy', { Kind: 'connect-proxy', Service: 'caller-proxy', ID: 'caller-proxy', Port: 21001, Proxy: calling });
    await register('busy', { Service: long, ID: 'batch-a' });
    await register('busy', { Service: long, ID: 'batch-b' }, 'critical');
    await agent.api('PUT', '/v1/catalog/maintenance/drained?enable=true&reason=Kernel');
    await agent.api('PUT', '/v1/catalog/maintenance/busy?service=web-2-proxy&enable=true&reason=Envoy');

    await open(`${agent.url}/ui/dc1/overview`);
    const failing = card('Failing checks').locator('tbody tr');
    await expect(failing).toHaveText([/Instance batch-b/]);
    await expect(card('In maintenance').locator('tbody tr')).toHaveText([/web-2-proxy.*Envoy/, /drainedAllKernel/]);
    await expect(card('Nodes')).toHaveText(/^Nodes31\smaintenance$/);
    await expect(card('Service instances')).toHaveText(/^Service instances61\scritical1\smaintenance1\ssidecar drained$/);
    await audit(page, 'overview-maintenance');
    await auditNarrow(page, 'overview-maintenance');
    await page.setViewportSize({ width: 375, height: 800 });
    await page.getByRole('searchbox').fill('batch-b');
    await expect(failing.getByRole('link', { name: 'busy' })).toBeInViewport({ ratio: 1 });

    await page.setViewportSize({ width: 1280, height: 800 });
    await open(`${agent.url}/ui/dc1/services`);
    await expect(page.getByRole('main')).toContainText('6 instances');
    const planned = /1\smaintenance1\ssidecar drained/;
    await page.getByLabel('Health', { exact: true }).selectOption('Sidecar drained (1)');
    await expect(page.locator('tbody tr')).toHaveText([planned]);
    await audit(page, 'services-drained');
    await auditNarrow(page, 'services-drained');
    await open(`${agent.url}/ui/dc1/nodes/busy/service-instances`);
    await expect(page.getByRole('row', { name: /^web-2 / })).toContainText('Sidecar drained');
    await open(`${agent.url}/ui/dc1/services/caller/topology`);
    await expect(page.getByRole('list', { name: 'Upstreams' })).toContainText(planned);
    await open(`${agent.url}/ui/dc1/services/web`);
    await expect(page.getByRole('definition').filter({ hasText: planned })).toBeVisible();
    await expect(page.getByRole('option')).toContainText(['Maintenance (1)', 'Sidecar drained (1)']);
    await expect(page.getByRole('row', { name: 'web-2' })).toContainText(/Sidecar drained for .*web-2-proxy: Envoy/);
    await expect(page.getByRole('row', { name: 'web-1' })).toContainText('Maintenance');
    await audit(page, 'sidecar-drained');
    await auditNarrow(page, 'sidecar-drained');
    // The Overview lists this failure, so a drained sidecar must not hide it.
    await register('busy', { Service: 'web', ID: 'web-2' }, 'critical');
    await expect(page.getByRole('row', { name: 'web-2' })).toContainText(/Critical.*ready-web-2/);
    await expect(page.getByRole('definition').filter({ hasText: /1\scritical1\smaintenance$/ })).toBeVisible();
    await agent.api('PUT', '/v1/catalog/register', {
      Node: 'checked',
      Address: '192.0.2.2',
      Check: { Name: 'ping', Status: 'passing' },
    });
    await open(`${agent.url}/ui/dc1/nodes`);
    await expect(page.getByRole('row', { name: 'busy' })).toContainText('No checks');
    await expect(page.getByRole('row', { name: 'checked' })).toContainText('Passing');
    await expect(page.getByRole('option', { name: 'Passing or no checks (3)' })).toBeAttached();
  } finally {
    await agent.stop();
  }
});

test('a denied request is not repeated', async ({ page, open, agent }) => {
  const denied: string[] = [];
  page.on('response', (response) => response.status() === 403 && denied.push(response.url()));
  await open('/ui/dc1/overview', await agent.tokenWith('node_prefix "" { policy = "read" }'));
  // The slowest retry comes within 5 seconds, which is two polls of the leader.
  for (let polls = 0; polls < 3; polls++) await page.waitForResponse('**/v1/status/leader');
  expect(denied.join()).toContain('operator/verify');
  expect(denied).toEqual([...new Set(denied)]);
});

test('the totals do not vouch for what a token may not read', async ({ page, open, agent }) => {
  const card = (name: string) => page.getByRole('region', { name, exact: true });
  await open('/ui/dc1/overview', '');
  await expect(card('Nodes')).toContainText('None is visible to your token');
  await open('/ui/dc1/overview', await agent.tokenWith('node "client-1" { policy = "read" }'));
  await expect(card('Nodes')).toHaveText(/^Nodes1.*ACLs hide some results/);
  await expect(card('Service instances')).toContainText('None is visible to your token');
  await audit(page, 'overview-restricted');
});

test('a search for a service finds the failing check of its node', async ({ page, open, agent }) => {
  const rows = page.getByRole('region', { name: 'Failing checks' }).locator('tbody tr');
  const nodes = { 'down-1': 'stranded', 'down-2': 'unrelated' };
  for (const [Node, Service] of Object.entries(nodes)) {
    const Check = { Name: 'Agent alive', Status: 'critical' };
    await agent.api('PUT', '/v1/catalog/register', { Node, Address: '192.0.2.1', Service: { Service }, Check });
  }
  await open('/ui/dc1/overview');
  await page.getByRole('searchbox').fill('Strand');
  await expect(rows).toHaveText([/All on the nodedown-1/]);
  await audit(page, 'overview-search');
  for (const Node of Object.keys(nodes)) await agent.api('PUT', '/v1/catalog/deregister', { Node });
});

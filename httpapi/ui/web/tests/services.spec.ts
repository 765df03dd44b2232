import { Agent } from './support/agent';
import { audit, expect, markup, test } from './support/fixtures';

const register = (
  agent: Agent,
  Node: string,
  service: { Service: string; ID?: string; [field: string]: unknown },
  Status = 'passing',
) => {
  const ID = service.ID ?? service.Service;
  return agent.api('PUT', '/v1/catalog/register', {
    Node,
    Address: '192.0.2.10',
    Service: { Port: 8080, ID, ...service },
    Check: { CheckID: `ready:${ID}`, Name: 'Readiness', ServiceID: ID, Status, Output: markup },
  });
};

test('browse from the live service list to an instance', async ({ page, open, agent }) => {
  const web = { Service: 'shop-web', ID: "web/1 it's $HOME", Tags: ['v2', markup], Meta: { owner: markup } };
  await register(agent, 'shop-1', { Service: 'shop-api' });
  await register(agent, 'shop-1', web);
  await register(agent, 'shop-2', { Service: 'shop-web', Tags: ['v1'] });
  await register(agent, 'shop-1', {
    Service: 'shop-web-proxy',
    Kind: 'connect-proxy',
    Proxy: {
      DestinationServiceName: 'shop-web',
      DestinationServiceID: web.ID,
      Upstreams: [{ DestinationName: 'shop-api', LocalBindPort: 9191 }],
    },
  });
  const rows = page.locator('tbody tr');
  const follow = (name: string) => page.getByRole('link', { name, exact: true }).click();

  await open('/ui/services');
  await page.getByLabel('Search services').fill('shop-');
  await expect(rows).toHaveText([/shop-api/, /shop-web.*In the mesh/]);
  await register(agent, 'shop-1', web, 'critical');
  await expect(rows).toHaveText([/shop-web.*1\scritical/, /shop-api/]);
  await audit(page, 'services');
  await page.getByLabel('Type').selectOption('connect-proxy');
  await expect(rows).toHaveText([/shop-web-proxy/]);
  await page.getByLabel('Type').selectOption('');
  await page.getByLabel('Health').selectOption('critical');
  await expect(rows).toHaveCount(1);

  await follow('shop-web');
  await expect(page.getByText('shop-web.service.dc1.consul', { exact: true })).toBeVisible();
  await expect(rows).toContainText([`Readiness: ${markup}`, 'Passing']);
  await audit(page, 'service');
  await follow('Proxies');
  await expect(rows).toHaveText([/shop-web-proxy/]);
  await follow('Upstreams');
  await expect(rows).toHaveText([/shop-api.*127.0.0.1:9191/]);
  await follow('Tags and metadata');
  await expect(rows.filter({ hasText: `owner=${markup}` })).toContainText('1 of 2');
  await follow('View intentions');
  await expect(page).toHaveURL(/\/dc1\/intentions\?search=shop-web$/);

  await open('/ui/dc1/services/shop-web/unknown-tab');
  await follow(web.ID);
  await page.reload();
  await expect(rows.locator('pre')).toHaveText([markup, markup]);
  await audit(page, 'instance');
  await page.emulateMedia({ colorScheme: 'dark' });
  await page.setViewportSize({ width: 390, height: 800 });
  await audit(page, 'instance-narrow');
  await follow('Metadata');
  await expect(page.getByRole('region', { name: 'Metadata' })).toContainText(markup);

  await agent.api('PUT', '/v1/catalog/deregister', { Node: 'shop-1', ServiceID: web.ID });
  await expect(page.getByText('Instance not found')).toBeVisible();
});

test('the service list counts instances, and falls back to checks with Consul servers', async ({ page, open, agent }) => {
  for (const [ID, Status] of Object.entries({ a: 'passing', b: 'passing', c: 'critical' })) {
    const Checks = ['first', 'second'].map((Name) => ({ CheckID: ID + Name, Name, ServiceID: ID, Status }));
    await agent.api('PUT', '/v1/catalog/register', {
      Node: 'counted-1',
      Address: '192.0.2.1',
      Service: { Service: 'counted', ID },
      Checks,
    });
  }
  await open('/ui/dc1/services?filter=counted');
  await expect(page.getByRole('table')).toContainText(/Health.*counted1\scritical2\spassing3/);
  expect(JSON.stringify(await agent.api('GET', '/v1/internal/ui/services'))).not.toContain('InstanceHealth');
  const older = await agent.api<{ Services: { InstanceHealth?: object }[] }>(
    'GET',
    '/v1/internal/ui/services/page?search=counted',
  );
  for (const service of older.Services) delete service.InstanceHealth;
  await page.route('**/v1/internal/ui/services/page*', (route) => route.fulfill({ json: older }));
  await page.reload();
  await expect(page.getByRole('table')).toContainText(/Checks.*counted2\scritical4\spassing3/);
});

test('show the named ports of an instance', async ({ page, open, agent }) => {
  const Ports = [
    { Name: markup, Port: 9102 },
    { Name: 'http', Port: 8443, Default: true },
  ];
  await register(agent, 'multiport-1', { Service: 'multiport', Port: 0, Ports });
  await open('/ui/dc1/services/multiport/instances/multiport-1/multiport/health-checks');
  for (const text of ['192.0.2.10:8443', 'http: 8443 (default)', `${markup}: 9102`]) {
    await expect(page.getByText(text, { exact: true })).toBeVisible();
  }
  await audit(page, 'instance-ports');
});

test("show an instance's weights, and its locality or else its node's", async ({ page, open, agent }) => {
  const node = { Node: 'zoned-1', Address: '192.0.2.1', Locality: { Region: 'eu', Zone: 'eu-a' } };
  for (const Service of [
    { Service: 'zoned', ID: 'zoned-a' },
    { Service: 'zoned', ID: 'zoned-b', Locality: { Region: 'eu', Zone: 'eu-b' }, Weights: { Passing: 9, Warning: 2 } },
  ]) {
    await agent.api('PUT', '/v1/catalog/register', { ...node, Service });
  }
  await open('/ui/dc1/services/zoned');
  await expect(page.locator('tbody tr')).toHaveText([/eu \/ eu-a$/, /eu \/ eu-bWeight 9 if passing, 2 if warning$/]);
  await audit(page, 'service-locality');
  await page.getByRole('link', { name: 'zoned-b' }).click();
  await expect(page.getByRole('main')).toContainText('Weights9 if passing, 2 if warningLocalityeu / eu-b');
  await page.getByRole('link', { name: 'zoned-1' }).click();
  await expect(page.getByRole('main')).toContainText('Localityeu / eu-a');
});

test('gateways list their linked services', async ({ page, open, agent }) => {
  await register(agent, 'edge-1', { Service: 'edge-db' }, 'warning');
  await register(agent, 'edge-1', { Service: 'edge-in', Kind: 'ingress-gateway' });
  await register(agent, 'edge-1', { Service: 'edge-out', Kind: 'terminating-gateway' });
  const Services = [{ Name: 'edge-db' }];
  await agent.api('PUT', '/v1/config', { Kind: 'ingress-gateway', Name: 'edge-in', Listeners: [{ Port: 5432, Services }] });
  await agent.api('PUT', '/v1/config', { Kind: 'terminating-gateway', Name: 'edge-out', Services });
  await open('/ui/dc1/services/edge-in/upstreams');
  await expect(page.getByText('edge-db.ingress.dc1.consul:5432')).toBeVisible();
  await audit(page, 'gateway');
  await open('/ui/dc1/services/edge-out/services');
  await expect(page.getByRole('row', { name: 'edge-db' })).toContainText('1 warning');
});

test('the topology says that it needs Lictor servers', async ({ page, open }) => {
  await page.route('**/v1/internal/ui/service-topology/**', (route) =>
    route.fulfill({ status: 501, body: 'the service topology needs Lictor servers' }),
  );
  await open('/ui/dc1/services/consul/topology');
  await expect(page.getByRole('note')).toContainText('This agent needs Lictor servers to show the topology');
});

test('dashboard links escape the service name, without ACLs', async ({ page, open }) => {
  const service = 'https://dashboard.invalid/{{Datacenter}}?service={{ Service.Name }}';
  const agent = await Agent.start('dashboards', {
    server: true,
    bootstrap: true,
    acl: {},
    ui_config: { enabled: true, dashboard_url_templates: { service } },
  });
  try {
    await agent.waitForNodes(1);
    await register(agent, 'host', { Service: 'a&b/#$&' });
    await open(`${agent.url}/ui/`, '');
    await page.getByRole('link', { name: 'Services', exact: true }).click();
    await page.getByRole('link', { name: 'a&b/#$&' }).click();
    await expect(page.getByRole('link', { name: 'Open dashboard' })).toHaveAttribute(
      'href',
      'https://dashboard.invalid/dc1?service=a%26b%2F%23%24%26',
    );
    await expect(page.getByRole('row', { name: 'host' })).toContainText('Passing');
  } finally {
    await agent.stop();
  }
});

test('lists sort by a column, order their tags and keep IDs on one line', async ({ page, open, agent }) => {
  const tags = ['production', 'region-eu-west-1', 'team-payments', 'version-2.14.0', 'canary-deployment'];
  const nodes = ['sorted-a.eu-west-1.compute.internal', 'sorted-b.eu-west-1.compute.internal'] as const;
  await register(agent, nodes[0], { Service: 'sorted-payments', ID: 'payments-10', Tags: tags }, 'critical');
  await register(agent, nodes[1], { Service: 'sorted-payments', ID: 'payments-6', Tags: tags.toReversed() });
  await register(agent, nodes[1], { Service: 'sorted-api' });
  const rows = page.locator('tbody tr');
  const sortBy = (name: string) => page.getByRole('columnheader').getByRole('button', { name, exact: true }).click();
  await page.setViewportSize({ width: 1366, height: 800 });

  await open('/ui/dc1/services?filter=sorted-');
  await expect(rows).toHaveText([/^sorted-payments/, /^sorted-api/]);
  await sortBy('Instances');
  await expect(rows).toHaveText([/^sorted-api/, /^sorted-payments/]);
  await open('/ui/dc1/nodes?filter=sorted-&sort=-node');
  await expect(rows).toHaveText([/^sorted-b/, /^sorted-a/]);
  await open('/ui/dc1/services/sorted-payments');
  await sortBy('Instance');
  await expect(rows).toHaveText([/^payments-6/, /^payments-10/]);
  await expect(rows.locator('td:last-child')).toHaveText(nodes.map(() => tags.toSorted().join('')));
  await audit(page, 'instances-sorted');
  expect((await page.getByRole('link', { name: 'payments-10', exact: true }).boundingBox())?.height).toBeLessThan(25);
  await sortBy('Instance');
  await expect(rows).toHaveText([/^payments-10/, /^payments-6/]);
  for (const Node of nodes) await agent.api('PUT', '/v1/catalog/deregister', { Node });
});

test('the server pages, searches and sorts long lists', async ({ page, open }) => {
  const agent = await Agent.start('server', { server: true, bootstrap: true });
  try {
    await agent.waitForNodes(1);
    const names = Array.from({ length: 60 }, (_, i) => `fleet-${i + 1}`);
    await Promise.all(names.flatMap((name) => [name, 'every'].map((Service) => register(agent, name, { Service }))));
    const rows = page.locator('tbody tr');
    const pages = page.getByRole('navigation', { name: 'Pages of' });
    const click = (name: string) => page.getByRole('button', { name, exact: true }).click();
    for (const [path, column] of Object.entries({ nodes: 'Node', services: 'Service', 'services/every': 'Node' })) {
      await open(`${agent.url}/ui/dc1/${path}?filter=fleet&status=unknown&sort=unknown`);
      await expect(pages).toContainText('1 to 50 of 60');
      await click('Next');
      await expect(rows).toHaveText(names.slice(50).map((name) => new RegExp(name)));
      await rows.getByRole('link').first().click();
      await page.goBack();
      await expect(pages).toContainText('51 to 60 of 60');
      await click(column);
      await click(column);
      await expect(pages).toContainText('1 to 50 of 60');
      await expect(rows.first()).toContainText('fleet-60');
      await page.getByRole('searchbox').fill('FLEET-6');
      await expect(rows).toHaveText([/fleet-60/, /fleet-6/]);
      await expect(page.getByRole('searchbox')).toBeFocused();
    }
    await page.getByRole('searchbox').clear();
    await click('Next');
    await expect(rows).toHaveCount(10);
    await audit(page, 'service-pages');
    await Promise.all(names.slice(49).map((Node) => agent.api('PUT', '/v1/catalog/deregister', { Node })));
    await expect(rows).toHaveCount(49);
  } finally {
    await agent.stop();
  }
});

test('an alias check is the cause only if no other check is as unhealthy', async ({ page, open, agent }) => {
  const Node = 'aliased-1';
  const ServiceID = 'aliased';
  await agent.api('PUT', '/v1/catalog/register', {
    Node,
    Address: '192.0.2.10',
    Service: { Service: ServiceID },
    Check: { CheckID: 'alias', Name: 'Aliasing', Type: 'alias', ServiceID, Status: 'critical' },
  });
  const cause = page.locator('tbody tr').filter({ hasText: Node }).locator('.catalog-excerpt');
  for (const path of ['/ui/dc1/services/aliased', '/ui/dc1/nodes']) {
    await register(agent, Node, { Service: ServiceID }, 'critical');
    await open(path);
    await expect(cause).toContainText('Readiness');
    await register(agent, Node, { Service: ServiceID }, 'warning');
    await expect(cause).toHaveText('Aliasing');
  }
  await agent.api('PUT', '/v1/catalog/deregister', { Node });
});

test('the search finds a service by the ID, node or address of an instance', async ({ page, open, agent }) => {
  await register(agent, 'sought-host', { Service: 'wanted', ID: '_nomad-task-5f0c', Address: '198.51.100.77' });
  await register(agent, 'second-host', { Service: 'wanted' });
  await open('/ui/dc1/services');
  for (const search of ['task-5F0C', 'sought-host', '198.51.100.77', '198.51.100.77:8080']) {
    await page.getByRole('searchbox').fill(`${search}x`);
    await expect(page.getByText('No services match')).toBeVisible();
    await page.getByRole('searchbox').fill(search);
    await expect(page.locator('tbody tr')).toHaveText([/^wanted2\spassing/]);
  }
  for (const Node of ['sought-host', 'second-host']) await agent.api('PUT', '/v1/catalog/deregister', { Node });
});

test('Back, Forward and a reload return to the scroll position', async ({ page, open, agent }) => {
  const scrolled = () => page.evaluate(() => scrollY);
  const rows = page.locator('tbody tr');
  await Promise.all(Array.from({ length: 150 }, (_, i) => register(agent, 'scroll-host', { Service: `scroll-${i}` })));
  await open('/ui/dc1/services?filter=scroll&page=3');
  const link = rows.getByRole('link', { name: 'scroll-140' });
  await link.scrollIntoViewIfNeeded();
  const position = await scrolled();
  expect(position).toBeGreaterThan(1000);
  await link.click();
  await expect(page.getByRole('heading', { name: 'scroll-140' })).toBeVisible();
  await page.goBack();
  await expect(rows).toHaveCount(50);
  await expect.poll(scrolled).toBe(position);

  await page.mouse.wheel(0, -500);
  await expect.poll(() => page.evaluate(() => history.state as unknown)).toMatchObject({ scrollY: position - 500 });
  await page.goForward();
  await expect(page.getByRole('heading', { name: 'scroll-140' })).toBeInViewport();
  await page.goBack();
  await expect.poll(scrolled).toBe(position - 500);
  await page.reload();
  await expect(rows).toHaveCount(50);
  await expect.poll(scrolled).toBe(position - 500);
  await agent.api('PUT', '/v1/catalog/deregister', { Node: 'scroll-host' });
});

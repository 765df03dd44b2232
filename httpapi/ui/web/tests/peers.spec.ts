import { Agent } from './support/agent';
import { audit, auditNarrow, expect, markup, test } from './support/fixtures';

let east: Agent, west: Agent;

async function startCluster(datacenter: string) {
  const agent = await Agent.start(`${datacenter}-server`, {
    server: true,
    bootstrap_expect: 1,
    datacenter,
    primary_datacenter: datacenter,
    peering: { enabled: true },
    connect: { enabled: true },
  });
  await agent.waitForNodes(1);
  return agent;
}

test.beforeAll(async () => {
  [east, west] = await Promise.all([startCluster('dc1'), startCluster('dc2')]);
});
test.afterAll(() => Promise.all([east.stop(), west.stop()]));

// Both clusters use the same node and service names.
const register = (agent: Agent, Address: string, check: object) =>
  agent.api('PUT', '/v1/catalog/register', {
    Node: 'app-1',
    Address,
    Service: { Service: 'billing', Port: 80, Tags: [markup] },
    Check: { Name: 'ready', ServiceID: 'billing', ...check },
  });

test('peer two clusters, browse an imported service and delete the peering', async ({ page, open }) => {
  const rows = page.locator('tbody tr');
  const dialog = page.getByRole('dialog');
  const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
  const follow = (name: string) => page.getByRole('link', { name, exact: true }).click();
  await register(east, '192.0.2.1', { CheckID: '_service_maintenance:billing', Status: 'critical' });
  await register(west, '192.0.2.2', { Status: 'passing' });

  await open(`${east.url}/ui/dc1/peers`, '');
  await expect(page.getByRole('main')).toContainText('peering:read');
  await open(`${east.url}/ui/dc1/peers`);
  await expect(page.getByText('No peers')).toBeVisible();
  await press('Generate token');
  await page.getByLabel('Peer name').fill('west');
  await page.getByLabel('Mesh traffic').selectOption('off');
  await press('Generate');
  await expect(page.getByLabel('Peering token')).toBeFocused();
  await audit(page, 'peer-token');
  await press('Done');
  await expect(rows).toHaveText([/westPending/]);
  await press('Generate token');
  await page.getByLabel('Peer name').fill('west');
  await press('Generate');
  await expect(dialog.getByRole('alert')).toContainText('already exists');
  await press('Cancel');
  await follow('west');
  await press('Generate new token');
  await press('Generate');
  const token = await page.getByLabel('Peering token').inputValue();

  await open(`${west.url}/ui/dc2/peers`);
  await press('Establish peering');
  await page.getByLabel('Peer name').fill('east');
  await page.getByLabel('Mesh traffic').selectOption('off');
  await page.getByLabel('Peering token').fill('!!');
  await press('Establish');
  await expect(dialog.getByLabel('Peering token')).toHaveAccessibleDescription(/incomplete or not a peering token/);
  await page.getByLabel('Peering token').fill(token);
  await press('Establish');
  await west.api('PUT', '/v1/config', {
    Kind: 'exported-services',
    Name: 'default',
    Services: [{ Name: 'billing', Consumers: [{ Peer: 'east' }] }],
  });
  await expect(rows.getByRole('cell')).toHaveText(['east', 'Active', 'dc1', '0', '1']);
  await audit(page, 'peers');
  await follow('east');
  await follow('Exported services');
  await expect(rows).toHaveText(['billing']);
  await expect(page.getByRole('link', { name: 'Edit exports' })).toHaveAttribute('href', /exported-services\/default$/);
  await audit(page, 'peer');

  await open(`${east.url}/ui/dc1/services?filter=billing`);
  await expect(rows).toHaveText([/^billing1\smaintenance/, /^billing Imported from west1\spassing/]);
  await expect(rows.first().getByRole('link')).toHaveAttribute('href', '/ui/dc1/services/billing');
  await rows.last().getByRole('link').click();
  await expect(rows.getByRole('cell')).toHaveText(['billing', 'Passing', 'app-1', '192.0.2.2:80', markup]);
  await register(west, '192.0.2.2', { Status: 'critical' });
  await expect(rows).toHaveText([/Critical/]);
  await open(`${east.url}/ui/dc1/overview`);
  await expect(page.getByRole('region', { name: 'Service instances' })).toContainText(/1\scritical/);
  const imports = page.getByRole('region', { name: 'Failing imported services' });
  await expect(imports.locator('tbody tr')).toHaveText([/billingwest1\scritical/]);
  await expect(page.getByRole('region', { name: 'Failing checks' })).toContainText('No failing checks in this cluster');
  await audit(page, 'overview-imported');
  await auditNarrow(page, 'overview-imported');
  await imports.getByRole('link', { name: 'billing' }).click();
  await expect(page.getByText('The peer west reports failing instances, but exports only their status')).toBeVisible();
  await audit(page, 'imported-service');
  await follow('west');
  await expect(rows).toHaveText([/billing1\scritical/]);
  await auditNarrow(page, 'peer');

  const app = { Node: 'app-1', Address: '192.0.2.1' };
  const Upstreams = ['billing', 'billing', 'ledger'].map((DestinationName, i) => ({
    DestinationName,
    DestinationPeer: 'west',
    LocalBindPort: 9000 + i,
  }));
  await east.api('PUT', '/v1/catalog/register', { ...app, Service: { Service: 'shop' } });
  const registerProxy = () =>
    east.api('PUT', '/v1/catalog/register', {
      ...app,
      Service: { Service: 'shop-proxy', Kind: 'connect-proxy', Port: 81, Proxy: { DestinationServiceName: 'shop', Upstreams } },
    });
  await registerProxy();
  const intend = (Name: string, ...sources: [string, string][]) =>
    east.api('PUT', '/v1/config', {
      Kind: 'service-intentions',
      Name,
      Sources: sources.map(([Name, Action]) => ({ Name, Peer: 'west', Action })),
    });
  await intend('shop', ['web', 'allow'], ['*', 'deny']);
  await intend('*', ['web', 'deny'], ['batch', 'allow']);
  const edges = (name: string) => page.getByRole('list', { name }).getByRole('listitem');
  await open(`${east.url}/ui/dc1/services/shop/topology`);
  await expect(edges('Upstreams')).toHaveText([/^billing Peer west1\scritical/, /^ledger Peer westNo imported instance/]);
  await expect(edges('Downstreams')).toHaveText([/^All services.*Denied/, /^batch Peer west.*Denied/, /^web Peer west.*Allowed/]);
  Upstreams.push({ DestinationName: 'billing', DestinationPeer: 'north', LocalBindPort: 9100 });
  await registerProxy();
  await expect(edges('Upstreams')).toHaveText([/^billing Peer west1\scritical/, /^billing Peer northNo imported/, /^ledger/]);
  await audit(page, 'topology-peers');
  await auditNarrow(page, 'topology-peers');
  await follow('Edit intention from web in peer west to shop');
  await expect(page.getByRole('heading', { name: 'web in peer west → shop' })).toBeVisible();
  const rules = 'service_prefix "" { policy = "read" intentions = "deny" } node_prefix "" { policy = "read" }';
  await open(`${east.url}/ui/dc1/services/shop/topology`, await east.tokenWith(rules));
  await expect(page.getByText('Callers in peers may be missing: your token lacks intention:read.')).toBeVisible();
  await expect(edges('Upstreams')).toHaveCount(3);

  await open(`${east.url}/ui/dc1/peers/west`);
  await press('Delete');
  await dialog.getByRole('button', { name: 'Delete' }).click();
  await expect(page.getByText('No peers')).toBeVisible();
  expect(await east.api('GET', '/v1/peering/west')).toBeNull();
  await open(`${west.url}/ui/dc2/peers/east`);
  await expect(page.getByRole('note')).toContainText('The other cluster deleted this peering');
});

test('a new peering carries mesh traffic', async ({ page, open }) => {
  const row = (name: string) => page.locator('tbody tr').filter({ hasText: name });
  const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
  await west.api('DELETE', '/v1/peering/east');

  await open(`${east.url}/ui/dc1/peers`);
  await press('Generate token');
  await page.getByLabel('Peer name').fill('west');
  await expect(page.getByRole('option', { selected: true, name: /^Default: on/ })).toBeAttached();
  await press('Generate');
  const token = await page.getByLabel('Peering token').inputValue();
  await press('Done');
  await expect(row('west')).toContainText('Waiting for the peer');

  await open(`${west.url}/ui/dc2/peers`);
  await press('Establish peering');
  await page.getByLabel('Peer name').fill('east');
  await page.getByLabel('Peering token').fill(token);
  await page.getByLabel('Mesh traffic').selectOption('on');
  await press('Establish');
  await expect(row('east').getByRole('cell')).toHaveText(['east', 'Active', 'On', 'dc1', /\d/, /\d/]);

  await open(`${east.url}/ui/dc1/peers/west`);
  await press('Generate new token');
  await expect(page.getByRole('option', { name: 'Keep it on' })).toBeAttached();
  await press('Generate');
  await press('Done');
  expect(await east.api('GET', '/v1/peering/west')).toMatchObject({ Mesh: true });
  await press('Delete');
  await expect(page.getByRole('dialog')).toContainText('apply to the next peer of that name');
});

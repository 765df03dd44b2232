import { Agent } from './support/agent';
import { audit, auditNarrow, expect, markup, test } from './support/fixtures';

async function register(agent: Agent, name: string, upstreams: string[] = [], Status = 'passing') {
  const node = { Node: 'topo-node', Address: '192.0.2.20' };
  const Upstreams = upstreams.map((DestinationName, i) => ({ DestinationName, LocalBindPort: 9000 + i }));
  await agent.api('PUT', '/v1/catalog/register', {
    ...node,
    Service: { Service: name, Port: 80 },
    Check: { Name: name, ServiceID: name, Status },
  });
  await agent.api('PUT', '/v1/catalog/register', {
    ...node,
    Service: { Service: `${name}-proxy`, Kind: 'connect-proxy', Port: 81, Proxy: { DestinationServiceName: name, Upstreams } },
  });
}

const configure = (agent: Agent, Kind: string, Name: string, fields: object) =>
  agent.api('PUT', '/v1/config', { Kind, Name, ...fields });

test.afterEach(({ agent }) => agent.api('PUT', '/v1/catalog/deregister', { Node: 'topo-node' }));

test('the topology shows health and verdicts, and links to the fix for a denied edge', async ({ page, open, agent }) => {
  await register(agent, 'topo-api', ['topo-db', 'topo-cache', 'topo-alias']);
  for (const name of ['topo-db', 'topo-cache']) await register(agent, name);
  for (const name of ['topo-web', 'topo-batch', `topo-${markup}`]) await register(agent, name, ['topo-api']);
  await configure(agent, 'service-defaults', 'topo-api', { Protocol: 'http' });
  await configure(agent, 'service-resolver', 'topo-alias', { Redirect: { Service: 'topo-cache' } });
  await configure(agent, 'service-intentions', 'topo-cache', { Sources: [{ Name: '*', Action: 'allow' }] });
  await configure(agent, 'service-intentions', 'topo-api', {
    Sources: [
      { Name: 'topo-batch', Action: 'deny' },
      { Name: 'topo-web', Permissions: [{ Action: 'allow', HTTP: { PathPrefix: '/v1' } }] },
    ],
  });
  const edges = (name: string) => page.getByRole('list', { name }).getByRole('listitem');
  const follow = (name: string) => page.getByRole('link', { name, exact: true }).click();

  await open('/ui/dc1/services/topo-api');
  await follow('Topology');
  await expect(edges('Downstreams')).toContainText([markup, /topo-batch.*Denied/, /topo-web.*L7 permissions/]);
  await register(agent, 'topo-cache', [], 'critical');
  await expect(edges('Upstreams')).toHaveText([
    /topo-db.*Denied/,
    /topo-cache1\scritical(?! check).*Allowed/,
    /topo-alias.*Routed/,
  ]);
  await audit(page, 'topology');
  await auditNarrow(page, 'topology');

  for (const [verb, source, destination] of [
    ['Create', 'topo-api', 'topo-db'],
    ['Edit', 'topo-batch', 'topo-api'],
  ]) {
    await follow(`${verb} intention from ${source} to ${destination}`);
    await page.getByLabel('Action').selectOption('allow');
    await page.getByRole('button', { name: 'Save' }).click();
    await expect(page.getByRole('heading', { name: 'Intentions', exact: true })).toBeVisible();
    expect(await agent.api('GET', `/v1/connect/intentions/check?source=${source}&destination=${destination}`)).toEqual({
      Allowed: true,
    });
    await open('/ui/dc1/services/topo-api/topology');
  }
  await page.getByRole('searchbox').fill('allowed');
  await expect(edges('Downstreams')).toHaveText([/topo-batch/]);
  await expect(edges('Upstreams')).toHaveText([/topo-cache/, /topo-db/]);
  await page.getByRole('searchbox').clear();

  for (let i = 0; i < 7; i++) await register(agent, `topo-worker-${i}`, ['topo-api']);
  await page.getByRole('button', { name: 'Show more (2 hidden)' }).click();
  await expect(edges('Downstreams')).toHaveCount(10);
  await follow('topo-alias');
  await expect(page.getByRole('list', { name: 'Discovery chain' })).toHaveText(/Redirect.*topo-alias.*Resolver.*topo-cache/);

  await open('/ui/dc1/services/topo-api/topology', await agent.tokenWith('service "topo-api" { policy = "read" }'));
  await expect(page.getByText('No upstreams or downstreams')).toBeVisible();
  await expect(page.getByText('ACLs hide some results')).toBeVisible();
});

test('routing follows routes, splits, redirects and failover', async ({ page, open, agent }) => {
  await register(agent, 'chain-web');
  await open('/ui/dc1/services/chain-web/routing');
  await expect(page.getByText('No router, splitter or resolver is configured')).toBeVisible();

  for (const name of ['chain-web', 'chain-old', 'chain-admin'])
    await configure(agent, 'service-defaults', name, { Protocol: 'http' });
  await configure(agent, 'service-resolver', 'chain-old', { Redirect: { Service: 'chain-admin', Datacenter: 'dc3' } });
  await configure(agent, 'service-resolver', 'chain-web', {
    Subsets: { v1: { Filter: 'Service.Meta.version == 1' }, v2: { Filter: 'Service.Meta.version == 2', OnlyPassing: true } },
    Failover: { v1: { Targets: [{ Datacenter: 'dc2' }, { Service: 'chain-admin', Peer: 'west' }] } },
  });
  await configure(agent, 'service-splitter', 'chain-web', {
    Splits: [
      { Weight: 90.5, ServiceSubset: 'v1' },
      { Weight: 9.5, ServiceSubset: 'v2' },
    ],
  });
  await configure(agent, 'service-router', 'chain-web', {
    Routes: [
      {
        Match: { HTTP: { PathPrefix: '/admin', Methods: ['GET', 'PUT'] } },
        Destination: { Service: 'chain-old', PrefixRewrite: '/', RequestTimeout: '3s', NumRetries: 2 },
      },
      {
        Match: {
          HTTP: { Header: [{ Name: 'x-group', Exact: markup, Invert: true }], QueryParam: [{ Name: 'beta', Present: true }] },
        },
        Destination: { ServiceSubset: 'v2' },
      },
    ],
  });
  const steps = page.getByRole('list', { name: 'Discovery chain' }).getByRole('group');
  await expect(steps).toHaveText([
    /Route 1.*starts with \/admin.*GET or PUT.*Timeout 3s · 2 retries/,
    /Redirect.*chain-old/,
    /Resolver.*chain-admin.*dc3/,
    /Route 2.*beta is present/,
    /Resolver.*subset v2.*version == 2.*Only passing/,
    /Default route/,
    /Split.*90\.5%/,
    /Resolver.*subset v1.*Failover.*dc2.*peer west/,
    /Split.*9\.5%/,
    /Resolver.*subset v2/,
  ]);
  await expect(page.getByText(`Header x-group is not ${markup}`)).toBeVisible();
  const failover = page.getByRole('list', { name: 'Failover' }).getByRole('link');
  await expect(failover.first()).toHaveAttribute('href', '/ui/dc2/services/chain-web');
  await expect(failover.last()).toHaveAttribute('href', '/ui/dc1/peers/west/imported-services/chain-admin');
  await audit(page, 'routing');
  await auditNarrow(page, 'routing');
  await page.getByRole('link', { name: 'Edit service-resolver chain-old' }).click();
  await expect(page.getByRole('textbox')).toContainText('"Redirect"');
});

test('the default follows a wildcard intention', async ({ page, open }) => {
  const agent = await Agent.start('server', { server: true, bootstrap: true, acl: { enabled: false } });
  const main = page.getByRole('main');
  try {
    await agent.waitForNodes(1);
    await register(agent, 'web', ['db']);
    await register(agent, 'db');
    await open(`${agent.url}/ui/dc1/services/web/topology`, '');
    await expect(main).toContainText('Connections that match no intention are allowed');
    await configure(agent, 'service-intentions', '*', { Sources: [{ Name: '*', Action: 'deny' }] });
    await expect(main).toContainText('Connections that match no other intention are denied by the wildcard intention');
    await expect(main).not.toContainText('are allowed');
    await audit(page, 'topology-wildcard');
  } finally {
    await agent.stop();
  }
});

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Page } from '@playwright/test';
import { Agent } from './support/agent';
import { audit, auditNarrow, expect, markup, test } from './support/fixtures';

const metricsRoute = '**/v1/internal/ui/service-metrics/*';
const prometheus = createServer((_, response) => response.writeHead(503).end());
let measured: Agent;

async function register(agent: Agent, name: string, upstreams: object[] = []) {
  const node = { Node: 'traffic-node', Address: '192.0.2.21' };
  const Upstreams = upstreams.map((upstream, i) => ({ ...upstream, LocalBindPort: 9000 + i }));
  await agent.api('PUT', '/v1/catalog/register', { ...node, Service: { Service: name, Port: 80 } });
  await agent.api('PUT', '/v1/catalog/register', {
    ...node,
    Service: { Service: `${name}-proxy`, Kind: 'connect-proxy', Port: 81, Proxy: { DestinationServiceName: name, Upstreams } },
  });
}

const edges = (page: Page, name: string) => page.getByRole('list', { name }).getByRole('listitem');

const none = { Requests: null, ClientErrors: null, ServerErrors: null, Connections: null };

/** Returns traffic whose history has a gap of two minutes. */
function traffic(rates: Record<string, number>, latency = {}) {
  const sample = (i: number) => Object.fromEntries(Object.entries(rates).map(([name, n]) => [name, n * (1 + Math.sin(i) / 4)]));
  const History = Array.from({ length: 31 }, (_, i) => ({ Time: 30 * i, ...none, ...sample(i) })).toSpliced(10, 4);
  return { ...none, LatencyP50: null, LatencyP99: null, ...rates, ...latency, History };
}

test.beforeAll(async () => {
  await once(prometheus.listen(0, '127.0.0.1'), 'listening');
  const base_url = `http://127.0.0.1:${(prometheus.address() as AddressInfo).port}`;
  measured = await Agent.start('measured', {
    server: true,
    bootstrap_expect: 1,
    ui_config: { enabled: true, service_metrics: true, metrics_proxy: { base_url } },
  });
  await measured.waitForNodes(1);
  await register(measured, 'api', [
    { DestinationName: 'db' },
    { DestinationName: 'cache' },
    { DestinationName: 'db', DestinationPeer: 'west' },
  ]);
  await register(measured, 'web', [{ DestinationName: 'api' }]);
  for (const name of ['db', 'cache']) await register(measured, name);
  await measured.api('PUT', '/v1/config', { Kind: 'service-intentions', Name: '*', Sources: [{ Name: '*', Action: 'allow' }] });
});
test.afterAll(async () => {
  await measured.stop();
  prometheus.close();
});

test('the topology shows the traffic of the service and of each edge', async ({ page, open }) => {
  const http = traffic({ Requests: 1234.5, ClientErrors: 0, ServerErrors: 0.004 }, { LatencyP50: 3.21, LatencyP99: 250 });
  const local = { Datacenter: 'dc1', Peer: '' };
  let json: object = {
    Service: http,
    Downstreams: [{ Name: 'web', ...local, ...http }],
    Upstreams: [
      { Name: 'db', ...local, ...traffic({ Connections: 2 }) },
      { Name: 'db', Datacenter: '', Peer: 'west', ...traffic({ Connections: 7 }) },
      { Name: markup, Datacenter: 'dc2', Peer: '', ...traffic({ Requests: 5, ClientErrors: 5, ServerErrors: 0 }) },
      { Name: 'removed', ...local, ...traffic({ Requests: 0 }) },
    ],
  };
  await page.route(metricsRoute, (route) => route.fulfill({ json }));
  const inbound = page.getByRole('region', { name: 'Inbound traffic' });

  await open(`${measured.url}/ui/dc1/services/api/topology`);
  await expect(inbound).toHaveText(/Requests1,235\/s4xx responses0\/s5xx responses0\.004\/sMedian latency3\.2 msp99 250 ms/);
  await expect(inbound.locator('.sparkline').first().locator('[fill=none]')).toHaveAttribute('d', /^M[^M]+M[^M]+$/);
  await expect(edges(page, 'Downstreams')).toHaveText([/web.*1,235 requests\/s4xx 0\/s5xx 0\.004\/s.*3\.2 ms.*250 ms/]);
  await expect(edges(page, 'Upstreams')).toHaveText([
    /cache.*No traffic data/,
    /db.*2 connections\/s/,
    /db Peer west.*7 connections\/s/,
    /onerror.*Datacenter dc2.*5 requests\/s4xx 5\/s/,
  ]);
  await audit(page, 'traffic');
  await page.emulateMedia({ colorScheme: 'dark' });
  await audit(page, 'traffic-dark');
  await auditNarrow(page, 'traffic');

  json = { Service: traffic({ Connections: 2 }), Upstreams: [], Downstreams: [], Truncated: true };
  await page.reload();
  await expect(inbound).toHaveText(/New connections2\/s$/);
  await expect(page.getByText('too many edges')).toBeVisible();

  json = { Service: null, Upstreams: [], Downstreams: [] };
  await page.reload();
  await expect(page.getByText('Prometheus has no recent data')).toBeVisible();
  await expect(page.getByRole('main')).not.toContainText('/s');

  await page.unroute(metricsRoute);
  await expect(page.getByRole('alert')).toContainText(/Traffic is unavailable.*503/);
  await expect(edges(page, 'Downstreams')).not.toContainText(/traffic data/);
});

test('slow metrics do not delay the graph', async ({ page, open }) => {
  await page.route(metricsRoute, () => {});
  await open(`${measured.url}/ui/dc1/services/api/topology`);
  await expect(edges(page, 'Upstreams')).toHaveCount(3);
  await expect(page.getByText('Loading traffic')).toBeVisible();
});

test('without service_metrics the topology requests no metrics', async ({ page, open, agent }) => {
  const requests: string[] = [];
  page.on('request', (request) => requests.push(request.url()));
  await register(agent, 'unmeasured', [{ DestinationName: 'db', DestinationPeer: 'west' }]);
  await open('/ui/dc1/services/unmeasured/topology');
  await expect(page.getByText('The graph shows configuration, not measured traffic.')).toBeVisible();
  expect(requests.filter((url) => url.includes('service-metrics'))).toEqual([]);
  await agent.api('PUT', '/v1/catalog/deregister', { Node: 'traffic-node' });
});

import type { Page, Request } from '@playwright/test';
import { Agent } from './support/agent';
import { audit, auditNarrow, expect, test } from './support/fixtures';
import { button, editor, putKeys } from './support/kv';
import { startProxy } from './support/proxy';

const cleanups: (() => unknown)[] = [];
test.afterEach(() => Promise.all(cleanups.splice(0).map((cleanup) => cleanup())));

/** Starts an agent outside the shared cluster. */
async function start(name: string, config: object) {
  const agent = await Agent.start(name, config);
  cleanups.push(() => agent.stop());
  return agent;
}

const register = (agent: Agent, name: string, Status = 'passing') =>
  agent.api('PUT', '/v1/catalog/register', {
    Node: `${name}-host`,
    Address: '192.0.2.1',
    Service: { Service: name },
    Check: { Name: 'ready', ServiceID: name, Status },
  });

/** Tracks the streams and blocking queries that a page has open. */
function heldRequests(page: Page) {
  const held = new Set<Request>();
  page.on('request', (request) => /\/v1\/watch|[?&]index=/.test(request.url()) && held.add(request));
  page.on('requestfinished', (request) => held.delete(request));
  page.on('requestfailed', (request) => held.delete(request));
  return held;
}

test('each page holds one connection, for less than 30 seconds of silence', async ({ context, open, agent }) => {
  test.slow();
  await register(agent, 'held');
  await putKeys(agent, { 'held/a/key': 'value' });
  await open('/ui/dc1/nothing');
  for (const path of [
    'overview',
    'services',
    'services/held/topology',
    'nodes/held-host/lock-sessions',
    'kv/held/?filter=key',
    'kv/held/?history',
    'kv/held/a/key/edit?history',
    'acls/policies/00000000-0000-0000-0000-000000000001',
  ]) {
    const tab = await context.newPage();
    const held = heldRequests(tab);
    await tab.goto(`${agent.url}/ui/dc1/${path}`);
    await expect.poll(() => held.size).toBeGreaterThan(0);
    await expect(tab.locator('[aria-busy=true]')).toHaveCount(0);
    // By the second poll of the leader from now, every query has had its turn to block.
    for (let polls = 0; polls < 2; polls++) await tab.waitForResponse('**/v1/status/leader');
    await expect.poll(() => [...held].map((request) => request.url()), { message: path }).toHaveLength(1);
    for (const request of held) expect(request.url()).toMatch(/\/v1\/watch|wait=20s/);
    await tab.close();
  }
});

test('four visible windows stay live', async ({ context, open, agent }) => {
  await register(agent, 'windows');
  await open('/ui/dc1/services/windows/routing');
  while (context.pages().length < 4) await (await context.newPage()).goto(`${agent.url}/ui/dc1/services/windows/routing`);
  for (const tab of context.pages()) await expect(tab.getByRole('list', { name: 'Discovery chain' })).toBeVisible();
  await register(agent, 'windows', 'critical');
  await agent.api('PUT', '/v1/config', { Kind: 'service-defaults', Name: 'windows', Protocol: 'grpc' });
  for (const tab of context.pages()) await expect(tab.getByRole('main')).toContainText(/1\scritical.*protocol grpc/);
});

const suffix = (page: Page) => page.getByText('Passing', { exact: true }).evaluate((e) => getComputedStyle(e, '::after').content);

test('a hung agent marks the data as old until it responds', async ({ page, open }) => {
  const server = await start('hung-1', { server: true, bootstrap_expect: 1 });
  await server.waitForNodes(1);
  await open(`${server.url}/ui/dc1/nodes`);
  expect(await suffix(page)).toBe('none');
  process.kill(server.pid!, 'SIGSTOP');
  await expect(page.getByRole('alert')).toContainText(/Agent hung-1 is unreachable.*last updated/, { timeout: 30_000 });
  expect(await suffix(page)).toContain('last known');
  await audit(page, 'hung-agent');
  process.kill(server.pid!, 'SIGCONT');
  await expect.poll(() => suffix(page), { timeout: 30_000 }).toBe('none');
});

test('a stream without heartbeats marks the data as old', async ({ page, open, agent }) => {
  await register(agent, 'silent');
  const proxy = await startProxy(agent.url, { '/': '/' });
  cleanups.push(proxy.stop);
  await open(`${proxy.url}/ui/dc1/nodes/silent-host`);
  expect(await suffix(page)).toBe('none');
  proxy.stallStreams();
  await expect(page.getByRole('alert')).toContainText(/Not updated since.*sent nothing/, { timeout: 40_000 });
  expect(await suffix(page)).toContain('last known');
});

test('a stream recovers from an error status and from an error event', async ({ page, open }) => {
  const event = 'retry: 1000\n\nevent: error\ndata: {"Status":500,"Error":"as an event"}\n\n';
  await page.route('**/v1/watch*', (route) => route.fulfill({ status: 429, contentType: 'text/plain', body: 'as a status' }));
  await open('/ui/dc1/nodes/client-1');
  await expect(page.getByRole('alert')).toHaveText('as a status');
  await page.route('**/v1/watch*', (route) => route.fulfill({ contentType: 'text/event-stream', body: event }));
  await expect(page.getByRole('alert')).toHaveText('as an event');
  await page.unrouteAll();
  await expect(page.getByText('client-1.node.dc1.consul')).toBeVisible();
  await expect(page.getByRole('alert')).toHaveCount(0);
});

test('without a leader, pages show stale data under a banner', async ({ page, open }) => {
  const config = { server: true, bootstrap_expect: 2, performance: { raft_multiplier: 2 } };
  const first = await start('stale-1', config);
  const second = await start('stale-2', { ...config, retry_join: [first.lan] });
  const client = await start('stale-client', { retry_join: [first.lan] });
  await client.waitForNodes(3);
  await register(first, 'survivor', 'warning');
  await putKeys(first, { survivor: 'still here' });
  await expect.poll(() => first.api('GET', '/v1/kv/survivor?stale')).not.toBeNull();
  await second.stop();
  await expect.poll(() => first.api('GET', '/v1/status/leader')).toBe('');
  for (const { url } of [first, client]) {
    for (const [path, text] of [
      ['services', /survivor1\swarning/],
      ['services/survivor', 'survivor-host'],
      ['nodes', 'survivor-host'],
      ['overview', 'survivor-host'],
      ['kv', 'survivor'],
      ['acls/policies', 'global-management'],
    ] as const) {
      await open(`${url}/ui/dc1/${path}`);
      await expect(page.getByRole('main')).toContainText(text);
      await expect(page.getByRole('alert')).toContainText(/has no leader.*stale data/);
    }
    await open(`${url}/ui/dc1/kv/survivor/edit`);
    await expect(editor(page)).toHaveText('still here');
  }
  await open(`${client.url}/ui/dc1/nodes`);
  await audit(page, 'stale-nodes');
  await open(`${client.url}/ui/dc1/overview`);
  await expect(page.getByRole('note', { name: 'Unreachable servers' })).toHaveText(/cannot reach 1 serverstale-2 /);
  await expect(page.getByRole('table', { name: 'Raft peers' })).toContainText('stale-2');
  await expect(page.getByRole('region', { name: 'Leader' })).toContainText('Unavailable');
  await audit(page, 'overview-outage');
});

/** Starts three servers and a client agent. Their gossip is too slow to notice a failure. */
async function startSlowGossip(name: string) {
  const gossip = { gossip_lan: { probe_interval: '5m' } };
  const servers: Agent[] = [];
  for (const i of [1, 2, 3])
    servers.push(
      await start(`${name}-${i}`, { ...gossip, server: true, bootstrap_expect: 3, retry_join: servers.map((s) => s.lan) }),
    );
  const client = await start(`${name}-client`, { ...gossip, retry_join: servers.map((s) => s.lan) });
  await client.waitForNodes(4);
  return { servers, client };
}

for (const signal of ['SIGKILL', 'SIGSTOP']) {
  test(`a client agent names two servers after ${signal}, without gossip`, async ({ page, open }) => {
    const { servers, client } = await startSlowGossip('lost');
    const note = page.getByRole('note', { name: 'Unreachable servers' });
    const leader = page.getByRole('region', { name: 'Leader' });
    await open(`${client.url}/ui/dc1/overview`);
    await expect(leader).toContainText(/lost-\d/);
    const names = [await leader.locator('.figure').innerText()];
    names.push(names[0] === 'lost-1' ? 'lost-2' : 'lost-1');
    const lost = servers.filter((_, i) => names.includes(`lost-${i + 1}`));
    for (const server of lost) process.kill(server.pid!, signal);
    await expect(note).toHaveText(new RegExp(`cannot reach 2 servers${names.sort().join(' .*')} `));
    await expect(leader).toContainText('Unavailable');
    await expect(page.getByRole('alert')).toContainText('has no leader');
    await expect(page.getByRole('table', { name: 'Raft peers' })).toBeVisible();
    await audit(page, `overview-${signal}`);
    await auditNarrow(page, `overview-${signal}`);
    if (signal === 'SIGKILL') return;
    for (const server of lost) process.kill(server.pid!, 'SIGCONT');
    await expect(note).toHaveCount(0);
  });
}

test('a server that answers a ping late is not named', async ({ page, open }) => {
  const { servers, client } = await startSlowGossip('slow');
  await open(`${client.url}/ui/dc1/overview`);
  await expect(page.getByRole('region', { name: 'Leader' })).toContainText(/slow-\d/);
  await page.route(
    '**/v1/agent/members*',
    async (route) => {
      // After a second, the agent's requests begin to avoid the server.
      process.kill(servers[0]!.pid!, 'SIGSTOP');
      setTimeout(() => process.kill(servers[0]!.pid!, 'SIGCONT'), 1200);
      await route.continue();
    },
    { times: 1 },
  );
  for (let polls = 0; polls < 2; polls++) {
    const response = await page.waitForResponse('**/v1/agent/members*');
    expect(await response.text()).not.toContain('Unreachable');
  }
  await expect(page.getByRole('note', { name: 'Unreachable servers' })).toHaveCount(0);
});

test('reads that wait for a leader leave a connection for the banner', async ({ page, open, agent }) => {
  const proxy = await startProxy(agent.url, { '/': '/' });
  cleanups.push(proxy.stop);
  proxy.holdExcept(/^\/ui\/|^\/v1\/($|status\/leader|agent\/(members|problems))/);
  await open(`${proxy.url}/ui/dc1/overview`);
  await expect(page.getByRole('heading', { name: 'Overview' })).toBeVisible();
  // The held reads end only after 14 seconds.
  for (let polls = 0; polls < 2; polls++) await page.waitForResponse('**/v1/status/leader', { timeout: 10_000 });
});

test("a proxy's HTML is never shown, nor taken for the agent's answer", async ({ page, open }) => {
  for (const status of [200, 403, 404, 504]) {
    const body = '<html><body><center>nginx</center></body></html>';
    await page.route('**/v1/kv-list/**', (route) => route.fulfill({ status, contentType: 'text/html', body }));
    await open('/ui/dc1/kv');
    await expect(page.getByRole('alert')).toContainText(`A proxy answered instead of the agent, with HTTP status ${status}`);
    await expect(page.getByRole('main')).not.toContainText(/nginx|html|No keys/);
  }
});

test('a write through a proxy that rewrites Host over plain HTTP names the fix', async ({ page, open, agent }) => {
  // Browsers send Sec-Fetch-Site to loopback addresses, but to no other host over plain HTTP.
  const proxy = await startProxy(agent.url, { '/': '/' }, ['sec-fetch-site']);
  cleanups.push(proxy.stop);
  await open(`${proxy.url}/ui/dc1/kv/create`);
  await page.getByLabel('Key', { exact: true }).fill('proxied');
  await button(page, 'Create').click();
  await expect(page.getByRole('alert')).toContainText(/proxy_set_header Host \$http_host.*allowed_hosts/);
  await expect(button(page, 'Use another token')).toHaveCount(0);
});

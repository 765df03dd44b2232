import type { Agent } from './support/agent';
import { audit, auditNarrow, expect, markup, test } from './support/fixtures';
import { button, link } from './support/kv';

const historyURL = '**/v1/health/history*';

/** Registers an instance on the node SERVICE-host. */
const register = (agent: Agent, Service: string, Status: string, ID = Service) =>
  agent.api('PUT', '/v1/catalog/register', {
    Node: `${Service}-host`,
    Address: '192.0.2.1',
    Service: { Service, ID, Port: 8080 },
    Check: { CheckID: `ready:${ID}`, Name: 'Readiness', ServiceID: ID, Status, Output: markup },
  });

test('ages, strips and recent changes follow a check', async ({ page, open, agent }) => {
  await register(agent, 'aging', 'passing');
  await open('/ui/dc1/services/aging');
  const row = page.locator('tbody tr');
  await expect(row).toContainText(/Passing for \d+ (s|min)/);
  await register(agent, 'aging', 'critical');
  await expect(row).toContainText(/Critical for \d+ s/);

  await page.clock.setFixedTime(Date.now() + 12 * 60_000);
  await expect(row).toContainText('Critical for 12 min');
  const summary = /^Last 24 hours: critical 12 min, passing \d+ (s|min), unknown 23 h 4\d min$/;
  await expect(row.getByRole('img')).toHaveAccessibleName(summary);
  for (const path of ['services/aging/instances/aging-host/aging', 'nodes/aging-host/service-instances']) {
    await open(`/ui/dc1/${path}`);
    await expect(page.getByRole('img', { name: summary })).toBeVisible();
    await expect(row).toContainText(/Critical ?for 12 min/);
  }

  await open('/ui/dc1/overview');
  const rowsOf = (name: string) => page.getByRole('region', { name }).getByRole('row', { name: 'aging-host' });
  await expect(rowsOf('Failing checks')).toContainText('critical for 12 min');
  await expect(rowsOf('Recent changes').first()).toContainText(/12 min ago.*Passing to Critical/);
  await expect(rowsOf('Recent changes').first()).toContainText(markup);
  await agent.api('PUT', '/v1/catalog/deregister', { Node: 'aging-host' });
  await expect(rowsOf('Recent changes').filter({ hasText: 'Node deregistered' })).toHaveCount(1);
});

test("a strip shows each state, including the node's maintenance", async ({ page, open, agent }) => {
  const drain = (enable: boolean) => agent.api('PUT', `/v1/catalog/maintenance/night-host?enable=${enable}`);
  for (const id of ['night-1', 'night-2']) await register(agent, 'night', 'passing', id);
  for (const status of ['warning', 'critical', 'passing']) await register(agent, 'night', status, 'night-1');
  await drain(true);
  await drain(false);
  await register(agent, 'night', 'critical', 'night-1');
  // Move the real events into the past, two hours apart.
  const events = await agent.api<{ Index: number }[]>('GET', '/v1/health/history?node=night-host');
  const indexes = [...new Set(events.map((event) => event.Index))];
  const now = Date.now();
  await page.clock.setFixedTime(now);
  await page.route(historyURL, async (route) => {
    const rows = await agent.api<{ Index: number }[]>('GET', route.request().url().slice(agent.url.length));
    const moved = rows.filter((row) => indexes.includes(row.Index));
    await route.fulfill({
      json: moved.map((row) => ({ ...row, Time: new Date(now - (indexes.indexOf(row.Index) + 1) * 7200_000) })),
    });
  });

  const summary = 'Last 24 hours: critical 4 h, warning 2 h, maintenance 2 h, passing 8 h, unknown 7 h 59 min';
  for (const [name, path] of Object.entries({
    service: 'night',
    instance: 'night/instances/night-host/night-1/history',
  })) {
    await open(`/ui/dc1/services/${path}`);
    await expect(page.getByRole('img', { name: 'Last 24 hours' }).first()).toHaveAccessibleName(summary);
    await expect(page.getByRole('main')).toContainText('Critical for 2 h');
    await audit(page, `strip-${name}`);
  }
  await auditNarrow(page, 'strip-instance');
  await page.unrouteAll({ behavior: 'ignoreErrors' });
  await agent.api('PUT', '/v1/catalog/deregister', { Node: 'night-host' });
});

test('many instances share their requests, and the history has pages', async ({ page, open, agent }) => {
  await Promise.all(Array.from({ length: 30 }, (_, i) => register(agent, 'paged', 'passing', `paged-${i}`)));
  const urls = new Set<string>();
  page.on('request', (request) => request.url().includes('/health/history') && urls.add(request.url()));
  await open('/ui/dc1/services/paged');
  await expect(page.getByRole('img', { name: 'Last 24 hours' })).toHaveCount(30);
  expect(urls.size).toBe(1);

  const rows = page.locator('tbody tr');
  await open('/ui/dc1/nodes/paged-host');
  await link(page, 'History').click();
  await expect(rows).toHaveCount(50);
  await button(page, 'Older').click();
  await expect(rows).toHaveCount(11); // of 30 instances, 30 checks and the node
  await expect(rows.filter({ hasText: 'Node registered' })).toHaveCount(1);
  await expect(button(page, 'Older')).toBeDisabled();
  await button(page, 'Newer').click();
  await register(agent, 'paged', 'warning', 'paged-7');
  await expect(rows.first()).toContainText(/Passing to Warning.*paged-7/);
  await rows.first().getByRole('link').click();
  await link(page, 'History').click();
  await expect(rows).toHaveCount(3);
  await agent.api('PUT', '/v1/catalog/deregister', { Node: 'paged-host' });
});

test('a flapping check that fills the page of events does not hide the other instances', async ({ page, open, agent }) => {
  await register(agent, 'flapping', 'passing', 'steady');
  await register(agent, 'flapping', 'passing', 'unsteady');
  const check = { Node: 'flapping-host', CheckID: 'ready:unsteady', Name: 'Readiness', ServiceID: 'unsteady' };
  const flaps = Array.from({ length: 126 }, (_, i) => ({
    Check: { Verb: 'set', Check: { ...check, Status: i % 2 ? 'passing' : 'critical' } },
  }));
  for (let i = 0; i < 8; i++) await agent.api('PUT', '/v1/txn', flaps);
  const newest = await agent.api<{ ServiceID: string }[]>('GET', '/v1/health/history?service=flapping&limit=1000');
  expect(newest.filter((event) => event.ServiceID === 'unsteady')).toHaveLength(1000);
  const [registered] = await agent.api<{ Time: string }[]>('GET', '/v1/health/history?service=flapping&service-id=steady');
  await open('/ui/dc1/services/flapping');
  const age = page.getByRole('row', { name: /^steady/ }).locator('time');
  await expect(age).toHaveAttribute('datetime', new Date(registered!.Time).toISOString());
  await agent.api('PUT', '/v1/catalog/deregister', { Node: 'flapping-host' });
});

test('an event that disagrees with the status gives no age', async ({ page, open, agent }) => {
  await register(agent, 'behind', 'passing');
  const json = await agent.api('GET', '/v1/health/history?node=behind-host');
  await page.route(historyURL, (route) => route.fulfill({ json }));
  await open('/ui/dc1/services/behind/instances/behind-host/behind');
  await expect(page.getByText(/^for \d/)).toHaveCount(2);
  await register(agent, 'behind', 'critical');
  await expect(page.getByText('Critical', { exact: true })).toHaveCount(2);
  await expect(page.getByText(/^for /)).toHaveCount(0);
  await expect(page.getByRole('img', { name: 'Last 24 hours' })).not.toHaveAccessibleName(/passing|critical/);
  await agent.api('PUT', '/v1/catalog/deregister', { Node: 'behind-host' });
});

test('pages work while the history is off', async ({ page, open, agent }) => {
  await register(agent, 'untracked', 'critical');
  await page.route(historyURL, (route) => route.fulfill({ status: 400, body: 'it is disabled' }));
  for (const path of ['overview', 'services/untracked', 'nodes/untracked-host']) {
    const refused = page.waitForResponse(historyURL);
    await open(`/ui/dc1/${path}`);
    await refused;
    await expect(page.getByRole('row', { name: 'untracked' })).toContainText(/critical/i);
    await expect(page.getByRole('main')).not.toContainText(/finalize|Recent changes|24 h/);
    await expect(page.getByRole('alert')).toHaveCount(0);
  }
  await link(page, 'History').click();
  await expect(page.getByText('The health history is unavailable: it is disabled')).toBeVisible();
  await expect(page.getByRole('alert')).toHaveCount(0);
  await agent.api('PUT', '/v1/catalog/deregister', { Node: 'untracked-host' });
});

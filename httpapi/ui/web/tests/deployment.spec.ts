import { mkdir } from 'node:fs/promises';
import { Agent, rootToken } from './support/agent';
import { audit, expect, test } from './support/fixtures';
import { button, confirm, editor } from './support/kv';
import { startProxy } from './support/proxy';

const cleanups: (() => unknown)[] = [];
test.afterEach(() => Promise.all(cleanups.splice(0).map((cleanup) => cleanup())));

/** Starts a server without ACLs, outside the shared cluster. */
async function startServer(name: string, config: object) {
  const server = await Agent.start(name, { server: true, bootstrap_expect: 1, acl: { enabled: false }, ...config });
  cleanups.push(() => server.stop());
  return server;
}

const proxies: { name: string; prefixes: Record<string, string>; root: string; ui: string }[] = [
  { name: 'strips', prefixes: { '/ops/lictor/': '/' }, root: '/ops/lictor/', ui: '/ops/lictor/ui/' },
  { name: 'adds', prefixes: { '/v1/': '/v1/', '/': '/ui/' }, root: '/', ui: '/' },
];
for (const { name, prefixes, root, ui } of proxies) {
  test(`a reverse proxy that ${name} a prefix and rewrites Host`, async ({ page, open, agent }) => {
    const proxy = await startProxy(agent.url, prefixes);
    cleanups.push(proxy.stop);
    await open(proxy.url + root, rootToken, root.slice(0, -1));
    await page.getByRole('link', { name: 'Overview' }).click();
    await expect(page).toHaveURL(`${proxy.url}${ui}dc1/overview`);
    await page.goto(`${proxy.url}${ui}dc1/overview/server-status`);
    await expect(page.getByRole('table', { name: 'Servers' })).toContainText('server-3');
    await expect(page.getByText('No scheduled backup found')).toBeVisible(); // comes from /v1/watch
    const write = { url: `${root}v1/kv/proxy/${name}`, method: 'PUT', body: '42', headers: { 'X-Consul-Token': rootToken } };
    expect(await page.evaluate(async (init) => (await fetch(init.url, init)).text(), write)).toContain('true');
    expect(await agent.api('GET', `/v1/kv/proxy/${name}?raw`)).toBe(42);
  });
}

test('a second datacenter with backups, under content_path', async ({ page, open }, info) => {
  const path = info.outputPath('backups');
  await mkdir(path);
  const east = await startServer('east-1', { ui_config: { enabled: true, content_path: '/admin/consul/' } });
  const west = await startServer('west-1', {
    datacenter: 'dc2',
    retry_join_wan: [east.wan],
    snapshot_agent: { local_storage: { path } },
  });
  await expect.poll(() => east.api('GET', '/v1/catalog/datacenters')).toContain('dc2');
  await open(east.url);
  await page.getByRole('link', { name: 'Overview' }).click();
  const leader = page.getByRole('region', { name: 'Leader' });
  await expect(leader).toContainText('east-1');
  await page.getByLabel('Datacenter').selectOption('dc2');
  await expect(page).toHaveURL(`${east.url}/admin/consul/dc2/overview`);
  await expect(leader).toContainText('west-1');
  await expect(page.getByRole('region', { name: 'Last backup' }).locator('time')).toBeVisible();
  await expect(page.getByRole('region', { name: 'Security findings on east-1' })).toContainText('default_policy');
  await page.goto(`${east.url}/admin/consul/dc2/kv/where/edit`);
  await editor(page).fill('west');
  await button(page, 'Review and save').click();
  await expect(page.getByRole('dialog')).toContainText('Datacenter dc2');
  await confirm(page, 'Save');
  await button(page, 'Delete').click();
  await expect(page.getByRole('dialog')).toContainText('Datacenter dc2');
  await confirm(page, 'Cancel');
  await page.goto(`${east.url}/admin/consul/dc2/config/create/service-defaults`);
  await button(page, 'Review changes').click();
  await expect(page.getByRole('dialog')).toContainText('Datacenter dc2 and any federated with it');
  await confirm(page, 'Keep editing');
  await west.stop();
  await expect(page.getByRole('alert')).toContainText('The servers of dc2 are unreachable');
});

test('no leader, recovery, a lost quorum and an unreachable agent', async ({ page, open }) => {
  const config = { bootstrap_expect: 2, performance: { raft_multiplier: 2, rpc_hold_timeout: '500ms' } };
  const first = await startServer('pair-1', config);
  await open(`${first.url}/ui/dc1/overview`);
  const banner = page.getByRole('alert');
  await expect(banner).toContainText('Datacenter dc1 has no leader');
  const second = await startServer('pair-2', { ...config, retry_join: [first.lan] });
  await expect(page.getByRole('table', { name: 'Servers' })).toContainText('pair-2');
  await expect(banner).toHaveCount(0);
  await second.stop();
  await expect(banner).toContainText('has no leader');
  await expect(page.getByRole('table', { name: 'Raft peers' })).toContainText('pair-2');
  await audit(page, 'no-leader');
  await first.stop();
  await expect(banner).toContainText('Agent pair-1 is unreachable');
});

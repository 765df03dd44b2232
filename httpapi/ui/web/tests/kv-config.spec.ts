import { Agent } from './support/agent';
import { audit, auditNarrow, expect, markup, test } from './support/fixtures';
import { button, confirm, editor, link, listKeys, maxFlags, putKeys, stored } from './support/kv';

test('search finds values and continues past its limit', async ({ page, open, agent }) => {
  await putKeys(agent, Object.fromEntries(Array.from({ length: 105 }, (_, i) => [`find/many/${i}`, 'repeated'])));
  await putKeys(agent, { 'find/app.yaml': `port: 80\nhost: DB1.example ${markup}\n`, 'find/db1.example': '' });
  await open('/ui/dc1/kv/find/?filter=db1.ex');
  const rows = page.locator('tbody tr');
  await expect(rows).toContainText([`Line 2: host: DB1.example ${markup}`, 'Only the name matches']);
  await expect(page.locator('mark')).toHaveText('DB1.ex');
  await audit(page, 'kv-search');
  await button(page, 'Delete find/db1.example').click();
  await confirm(page, 'Delete');
  await expect(rows).toHaveCount(1);
  await page.getByRole('main').getByRole('searchbox').fill('repeated');
  await expect(rows).toHaveCount(100);
  await button(page, 'Search further').click();
  await expect(rows).toHaveCount(105);
  await expect(button(page, 'Search further')).toHaveCount(0);
});

test('the list describes and sorts keys, and revisions keep their notes', async ({ page, open, agent }) => {
  await agent.api('PUT', '/v1/kv-history/settings/noted/', {});
  const { ID } = await agent.api<{ ID: string }>('PUT', '/v1/session/create', {});
  await agent.api('PUT', `/v1/kv/noted/leader?acquire=${ID}&ttl=1h`, 'web-1');
  await putKeys(agent, { 'noted/a': 'a', 'noted/large': 'x'.repeat(2048), 'noted/sub/key': '' });
  await open('/ui/dc1/kv/noted/');
  await expect(page.getByRole('row', { name: /^leader/ })).toContainText(/5 BLocked1h.*Initial Management Token/);
  await button(page, 'Size').click();
  await expect(page.locator('.kv-node a')).toHaveText(['sub/', 'large', 'leader', 'a']);
  await audit(page, 'kv-list');
  await link(page, 'a').click();
  await editor(page).fill('b');
  await button(page, 'Review and save').click();
  await page.getByLabel('Change note').fill(markup);
  await confirm(page, 'Save');
  await button(page, 'Delete').click();
  await page.getByLabel('Change note').fill('unused');
  await confirm(page, 'Delete');
  await expect(page).toHaveURL(/kv\/noted\/$/);
  await open('/ui/dc1/kv/noted/a/edit?history');
  await expect(page.locator('tbody tr')).toContainText(['Initial Management Tokenunused', markup, '–']);
  await page.setViewportSize({ width: 375, height: 800 });
  await expect(page.locator('tbody tr').first()).toContainText(/Initial Management Token\s+unused/, { useInnerText: true });
  await audit(page, 'kv-notes-narrow');
  await open('/ui/dc1/kv/noted/sub/create', await agent.tokenWith('key_prefix "noted/sub/" { policy = "write" }'));
  await expect(page.getByLabel('Change note')).toBeVisible(); // although the token cannot list the setting
  await agent.api('PUT', `/v1/session/destroy/${ID}`);
  await agent.api('DELETE', '/v1/kv-history/settings/noted/');
});

test('Consul servers still list and filter names', async ({ page, open, agent }) => {
  await putKeys(agent, { 'legacy/db/pool': 'size', 'legacy/db/size': '' });
  for (const status of [404, 501]) {
    await page.route(/\/v1\/kv-(list|search)\//, (route) => route.fulfill({ status, body: 'not supported' }));
    await open('/ui/dc1/kv/legacy/');
    await expect(link(page, 'db/')).toBeVisible();
    await page.getByRole('main').getByRole('searchbox').fill('size db');
    await expect(page.getByRole('table').getByRole('link')).toHaveText(['db/size']);
    await expect(page.getByRole('alert')).toHaveCount(0);
  }
});

test('compare two folders and promote chosen differences', async ({ page, open, agent }) => {
  const { ID } = await agent.api<{ ID: string }>('PUT', '/v1/session/create', {});
  await agent.api('PUT', '/v1/kv-history/settings/prod/', {});
  await putKeys(agent, { 'stage/same': '1', 'stage/host': 'db2', 'stage/skipped': '', 'stage/leader': 'a', 'stage/secret': '' });
  await putKeys(agent, { 'prod/same': '1', 'prod/host': 'db1', 'prod/old': '', 'prod/secret': '' });
  await agent.api('PUT', `/v1/kv/stage/binary?flags=${maxFlags}&acquire=${ID}`, new Uint8Array([255, 0]));
  await agent.api('PUT', `/v1/kv/prod/leader?acquire=${ID}`, 'b');
  const choice = (name: string) => page.getByRole('checkbox', { name, exact: true });

  const rules = 'key_prefix "" { policy = "write" }\nkey "stage/secret" { policy = "deny" }';
  await open('/ui/dc1/kv/prod/?compare&source=stage', await agent.tokenWith(rules));
  await expect(page.getByText('Deletions are not offered')).toBeVisible();
  await expect(choice('secret')).toBeDisabled();

  await open('/ui/dc1/kv/prod/?compare');
  await page.getByLabel('Source folder').fill('stage');
  await button(page, 'Compare').click();
  await expect(choice('leader')).toBeDisabled();
  const promote = async () => {
    await button(page, 'Select all').click();
    await choice('skipped').uncheck();
    await button(page, 'Preview promotion of 3 keys').click();
    await page.getByLabel('Change note').fill('release 7');
  };
  await audit(page, 'kv-compare');
  await auditNarrow(page, 'kv-compare');
  await promote();
  await button(page, 'Diff prod/host').click();
  await expect(page.getByRole('dialog').getByRole('insertion')).toHaveText('db2');
  await page.setViewportSize({ width: 1280, height: 500 });
  await page.getByRole('dialog').evaluate((dialog) => dialog.scrollTo(0, 0));
  await expect(button(page, 'Promote 3 keys')).toBeInViewport({ ratio: 1 });
  await audit(page, 'kv-promote');
  await putKeys(agent, { 'prod/old': 'in use' });
  await button(page, 'Promote 3 keys').click();
  await expect(page.getByRole('alert')).toContainText('Stopped after writing 0 keys');
  await expect(page.getByRole('alert')).toBeInViewport();
  await confirm(page, 'Back');
  await promote();
  await confirm(page, 'Promote 3 keys');
  await expect(page.getByRole('checkbox')).toHaveCount(2);
  expect(await listKeys(agent, 'prod/')).toEqual(['prod/binary', 'prod/host', 'prod/leader', 'prod/same', 'prod/secret']);
  expect(await stored(agent, 'prod/binary')).toMatchObject({ Value: '/wA=', Flags: maxFlags, LockIndex: 0 });
  expect(await stored(agent, 'prod/leader')).toMatchObject({ text: 'b', Session: ID });
  expect(await agent.api('GET', '/v1/kv-list/prod/binary')).toMatchObject([{ Session: '', Note: 'release 7' }]);
  await agent.api('PUT', `/v1/session/destroy/${ID}`);
  await agent.api('DELETE', '/v1/kv-history/settings/prod/');
});

test('promote to another datacenter', async ({ page, open }) => {
  const config = { server: true, bootstrap_expect: 1, acl: {} };
  const east = await Agent.start('east', config);
  const west = await Agent.start('west', { ...config, datacenter: 'dc2', retry_join_wan: [east.wan] });
  try {
    await expect(() => east.api('PUT', '/v1/kv/app/port?dc=dc2', '80')).toPass({ intervals: [100] });
    await east.api('PUT', '/v1/kv/app/port', '443');
    await open(`${east.url}/ui/dc1/kv/app/?compare`, '');
    await button(page, 'Compare').click();
    await expect(page.getByRole('alert')).toContainText('overlap');
    await page.getByLabel('Source datacenter').selectOption('dc2');
    await button(page, 'Compare').click();
    await link(page, 'Swap source and target').click();
    await expect(page).toHaveURL(/\/dc2\/kv\/app\//);
    await page.getByRole('checkbox', { name: 'port' }).check();
    await button(page, 'Preview promotion of 1 key').click();
    await confirm(page, 'Promote 1 key');
    await expect(page.getByText('No differences')).toBeVisible();
    expect(await west.api('GET', '/v1/kv/app/port?raw')).toBe(443);
  } finally {
    await Promise.all([east.stop(), west.stop()]);
  }
});

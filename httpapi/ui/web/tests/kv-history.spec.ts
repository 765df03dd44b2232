import { Agent } from './support/agent';
import { audit, auditNarrow, expect, markup, test } from './support/fixtures';
import { button, confirm, link, maxFlags, putKeys, stored } from './support/kv';

test('enable history, compare, roll back, restore a deleted key, purge and disable', async ({ page, open, agent }) => {
  const key = 'tracked/app.yaml';
  const history = () => agent.api<{ Setting: unknown; Revisions: unknown[] }>('GET', `/v1/kv/${key}?history`);
  await agent.api('PUT', `/v1/kv/${key}?flags=${maxFlags}`, 'replicas: 1\n');
  const first = String((await stored(agent, key))?.ModifyIndex);
  await open(`/ui/dc1/kv/${key}/edit`);
  await link(page, 'History').click();
  await link(page, 'history settings').click();
  await button(page, 'Enable history').click();
  await page.getByLabel('Revisions per key').fill('10');
  await audit(page, 'kv-history-setting');
  await confirm(page, 'Save');
  await button(page, 'Edit tracked/').click();
  await page.getByLabel('Total size').fill('0.5');
  await confirm(page, 'Save');
  expect((await history()).Setting).toMatchObject({ Prefix: 'tracked/', MaxRevisions: 10, MaxBytes: 512 << 10 });

  await page.goBack();
  await agent.api('PUT', `/v1/kv/${key}`, 'replicas: 2\n');
  await agent.api('PUT', `/v1/kv/${key}?ttl=1h`, `replicas: 3\nbanner: ${markup}\n`);
  const comparison = page.getByRole('region', { name: 'Compare' });
  await expect(comparison).toContainText(markup);
  await expect(comparison.getByRole('deletion')).toHaveText('replicas: 2');
  await page.getByLabel('Compare from').selectOption(first);
  await expect(comparison.getByRole('deletion')).toHaveText('replicas: 1');
  await expect(comparison).toContainText(`${maxFlags} → 0`);
  await expect(page.getByText('TTL 1h')).toBeVisible();
  await audit(page, 'kv-history');
  await button(page, `Roll back to revision ${first}`).click();
  await expect(page.getByRole('dialog')).toContainText('1h → none');
  await confirm(page, 'Roll back');
  expect(await stored(agent, key)).toMatchObject({ text: 'replicas: 1\n', Flags: maxFlags });
  expect(await stored(agent, key)).not.toHaveProperty('TTL');

  await link(page, 'History settings').click();
  await agent.api('DELETE', `/v1/kv/${key}`);
  await expect(link(page, key)).toBeVisible();
  await audit(page, 'kv-history-folder');
  await link(page, key).click();
  await button(page, `Restore to revision ${first}`).click();
  await confirm(page, 'Restore');
  expect(await stored(agent, key)).toMatchObject({ text: 'replicas: 1\n', Flags: maxFlags });

  await button(page, 'Purge history').click();
  await confirm(page, 'Purge');
  await expect(page.locator('tbody tr')).toHaveCount(1);
  await agent.api('DELETE', `/v1/kv/${key}`);
  await link(page, 'History settings').click();
  await expect(link(page, key)).toBeVisible();
  await button(page, 'Purge history').click();
  await confirm(page, 'Purge');
  await expect(page.getByText('No deleted keys')).toBeVisible();
  await agent.api('PUT', '/v1/kv-history/settings/tracked/inner/', {});
  await expect(button(page, 'Disable tracked/inner/')).toBeVisible();
  await button(page, 'Disable tracked/').click();
  await expect(page.getByRole('dialog')).toContainText('The setting for tracked/inner/ still records keys');
  await agent.api('DELETE', '/v1/kv-history/settings/tracked/inner/');
  await confirm(page, 'Disable');
  await expect.poll(history).toMatchObject({ Setting: null, Revisions: [] });
});

test('history fits a phone', async ({ page, open, agent }) => {
  await agent.api('PUT', '/v1/kv-history/settings/phone/production/', {});
  for (const value of ['1', '2', '3'])
    await putKeys(agent, { 'phone/production/settings.json': value, 'phone/production/feature_flags.json': value });
  await agent.api('DELETE', '/v1/kv/phone/production/feature_flags.json');
  await page.setViewportSize({ width: 375, height: 800 });
  for (const [name, path, action] of [
    ['key', 'phone/production/settings.json/edit', /^Roll back/],
    ['folder', 'phone/', /^Disable/],
  ] as const) {
    await open(`/ui/dc1/kv/${path}?history`);
    await expect(page.getByRole('button', { name: action }).first()).toBeVisible();
    await auditNarrow(page, `history-${name}`);
    for (const table of await page.locator('.table').all())
      expect(await table.evaluate((e) => e.scrollWidth - e.clientWidth), name).toBe(0);
  }
  await agent.api('DELETE', '/v1/kv-history/settings/phone/production/');
});

test('saving history settings keeps the limits that the user left alone', async ({ page, open, agent }) => {
  const setting = async (key: string) => (await agent.api<{ Setting: unknown }>('GET', `/v1/kv/${key}?history`)).Setting;
  const limits = { MaxRevisions: 500, MaxAge: '2000h', MaxBytes: 50_000_001 };
  await agent.api('PUT', '/v1/kv-history/settings/limits/', limits);
  await open('/ui/dc1/kv/limits/?history');
  await button(page, 'Edit limits/').click();
  await agent.api('PUT', '/v1/kv-history/settings/limits/', { ...limits, MaxAge: '3000h' });
  await page.getByLabel('Revisions per key').fill('600');
  await page.getByLabel('Total size').fill('');
  await confirm(page, 'Save');
  const expected = { ...limits, MaxRevisions: 600, MaxAge: '3000h' };
  expect(await setting('limits/key')).toMatchObject(expected);
  await button(page, 'Add prefix').click();
  await page.getByLabel('Prefix', { exact: true }).fill('limits/inner/');
  await confirm(page, 'Save');
  expect(await setting('limits/inner/key')).toMatchObject({ ...expected, Prefix: 'limits/inner/' });
  for (const prefix of ['limits/inner/', 'limits/']) await agent.api('DELETE', `/v1/kv-history/settings/${prefix}`);
});

test('a typed prefix means what it does for the CLI, and a pattern is refused at its field', async ({ page, open }) => {
  const agent = await Agent.start('server', { server: true, bootstrap: true });
  const field = page.getByLabel('Prefix', { exact: true });
  const prefixes = async () => (await agent.api<{ Prefix: string }[]>('GET', '/v1/kv-history/settings')).map((s) => s.Prefix);
  async function add(prefix: string) {
    await page.getByRole('button', { name: /Enable history|Add prefix/ }).click();
    await field.fill(prefix);
    await confirm(page, 'Save');
  }
  try {
    await agent.waitForNodes(1);
    await open(`${agent.url}/ui/dc1/kv?history`);
    await add('/app/');
    await add('/');
    expect(await prefixes()).toEqual(['', 'app/']);
    await putKeys(agent, { 'folder/key': 'v' });
    await agent.api('DELETE', '/v1/kv/folder/?recurse');
    await expect(button(page, 'Undo the deletion of folder/key')).toBeVisible();

    await button(page, 'Add prefix').click();
    await field.fill('other/*');
    await button(page, 'Save').click();
    await expect(field).toHaveAccessibleDescription(/not a pattern.*use "other\/"/);
    await audit(page, 'kv-history-pattern');
    await confirm(page, 'Cancel');

    await agent.api('PUT', '/v1/kv-history/settings/%2F', {});
    await expect(page.getByRole('cell', { name: 'Covers only names that start with a slash' })).toBeVisible();
    await button(page, 'Disable /').click();
    await confirm(page, 'Disable');
    await expect.poll(prefixes).toEqual(['', 'app/']);
  } finally {
    await agent.stop();
  }
});

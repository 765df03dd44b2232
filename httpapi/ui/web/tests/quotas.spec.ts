import { audit, auditNarrow, expect, markup, test } from './support/fixtures';
import { button, confirm, editor, link, putKeys, stored } from './support/kv';

test('create, fill, edit and delete a quota', async ({ page, open, agent }) => {
  const dialog = page.getByRole('dialog');
  await putKeys(agent, { 'tenant/a': '1', 'tenant/b': '2', 'tenant/c': '3', 'tenant/d': '4' });
  await open('/ui/dc1/quotas');
  await link(page, 'Create quota').click();
  await page.getByLabel('Name', { exact: true }).fill('tenant');
  await page.getByLabel('Description').fill(markup);
  await page.getByLabel('Key prefix').fill('tenant/');
  await button(dialog, 'Save').click();
  await expect(dialog.getByRole('alert')).toContainText('Invalid quota'); // it has no limit
  await page.getByLabel('Keys', { exact: true }).fill('5');
  await page.getByLabel('Size').fill('1 KiB');
  await audit(page, 'quota-form');
  await confirm(page, 'Save');
  const row = page.getByRole('row').filter({ hasText: markup });
  await expect(row).toContainText('4 of 5');
  await expect(row).toContainText('80% used');

  // A locked key is saved with a transaction, and any other with a plain write.
  const { ID } = await agent.api<{ ID: string }>('PUT', '/v1/session/create', {});
  await agent.api('PUT', `/v1/kv/tenant/b?acquire=${ID}`, '2');
  for (const key of ['tenant/a', 'tenant/b']) {
    await open(`/ui/dc1/kv/${key}/edit`);
    await editor(page).fill('x'.repeat(2000));
    await button(page, 'Review and save').click();
    await button(dialog, 'Save').click();
    await expect(dialog.getByRole('alert')).toContainText(/quota.*tenant/i);
    await expect(page.getByRole('main')).not.toContainText(/in the meantime|Conflict/);
    await confirm(page, 'Cancel');
    await button(page, 'Discard changes').click();
    await confirm(page, 'Discard');
    expect((await stored(agent, key))?.text).toHaveLength(1);
  }
  await agent.api('PUT', `/v1/session/destroy/${ID}`);

  await page.getByRole('link', { name: 'Quotas' }).click();
  await expect(row).toContainText('refused recently');
  await audit(page, 'quotas');
  await auditNarrow(page, 'quotas');
  await button(page, 'Edit tenant').click();
  await page.getByLabel('Mode').selectOption('report');
  await confirm(page, 'Save');
  await expect(row).toContainText('Report only');
  const expected = { Mode: 'report', KeyPrefix: 'tenant/', MaxKeys: 5, MaxBytes: 1024 };
  expect(await agent.api('GET', '/v1/operator/quota/tenant')).toMatchObject(expected);

  await link(page, 'Create quota').click();
  await page.getByLabel('Name', { exact: true }).fill('tenant');
  await button(dialog, 'Save').click();
  await expect(dialog.getByRole('alert')).toContainText('already exists');
  await confirm(page, 'Cancel');
  await button(page, 'Delete tenant').click();
  await confirm(page, 'Delete');
  await expect(row).toHaveCount(0);
});

test('a quota on everything needs confirmation, and the list names tokens', async ({ page, open, agent }) => {
  const form = page.getByRole('dialog', { name: 'Create quota' });
  for (const [kind, limit, action] of [
    ['kv', 'Keys', 'Limit all keys'],
    ['service', 'Instances', 'Limit all services'],
    ['token', 'Reads per second', 'Limit every token'],
  ] as const) {
    await open(`/ui/dc1/quotas?new=${kind}`);
    await form.getByLabel('Name', { exact: true }).fill('everything');
    await form.getByLabel(limit, { exact: true }).fill('1000000');
    await button(form, 'Save').click();
    await button(page.getByRole('dialog', { name: `${action}?` }), 'Cancel').click();
    await expect(button(form, 'Save')).toBeEnabled();
    expect(await agent.api('GET', '/v1/operator/quota/everything')).toBeNull();
  }
  await button(form, 'Save').click();
  await confirm(page, 'Limit every token');
  await expect(page.getByRole('row', { name: /^everything/ })).toContainText('Default for each token');

  const { AccessorID } = await agent.api<{ AccessorID: string }>('PUT', '/v1/acl/token', { Description: markup });
  await agent.api('PUT', '/v1/operator/quota/known', { AccessorID, MaxReadRate: 5 });
  await agent.api('PUT', '/v1/operator/quota/mistyped', { AccessorID: crypto.randomUUID(), MaxReadRate: 5 });
  await expect(page.getByRole('row', { name: /^mistyped/ })).toContainText('No token has this ID');
  await audit(page, 'quotas-tokens');
  await auditNarrow(page, 'quotas-tokens');
  await page.setViewportSize({ width: 375, height: 800 });
  await expect(link(page, markup)).toBeVisible();
  for (const name of ['everything', 'known', 'mistyped']) await agent.api('DELETE', `/v1/operator/quota/${name}`);
});

import type { Page } from '@playwright/test';
import { kinds } from '../src/pages/config/kinds';
import { Agent } from './support/agent';
import { audit, expect, markup, test } from './support/fixtures';

const editor = (page: Page) => page.getByRole('textbox', { name: 'Config entry' });
const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).last();

async function write(page: Page, text: string) {
  await editor(page).press('ControlOrMeta+a');
  await page.keyboard.insertText(text);
}

const entry = { Kind: 'service-defaults', Name: 'config-billing', Protocol: 'http', Meta: { note: markup } };
const path = `/v1/config/${entry.Kind}/${entry.Name}`;

test('create, edit with a conflict, and delete a config entry', async ({ page, open, agent }) => {
  await open('/ui/dc1/config/create', await agent.tokenWith(`service "${entry.Name}" { policy = "write" }`));
  await expect(page.getByRole('heading', { name: 'New config entry' })).toBeVisible();
  await audit(page, 'config-kinds');
  await page.getByRole('link', { name: 'service-defaults' }).click();
  await write(page, '{\n"Kind": "a", "Port": 1,\n"Name": oops\n}');
  await expect(page.getByText('Line 3:')).toBeVisible();
  await expect(button(page, 'Review changes')).toBeDisabled();
  await audit(page, 'config-invalid');
  await write(page, JSON.stringify(entry));
  await page.keyboard.press('Tab');
  await expect(button(page, 'Review changes')).toBeFocused();
  await page.keyboard.press('Enter');
  await button(page, 'Save').click();
  await expect(page.getByRole('row', { name: entry.Name })).toContainText(markup);
  await audit(page, 'config-list');

  await page.getByRole('link', { name: entry.Name }).click();
  await write(page, JSON.stringify({ ...entry, Protocol: 'grpc' }));
  await button(page, 'Review changes').click();
  await expect(page.getByRole('insertion').first()).toContainText('grpc');
  await agent.api('PUT', '/v1/config', { ...entry, Protocol: 'http2' });
  await button(page, 'Save').click();
  await expect(page.getByText('changed while you were editing')).toBeVisible();
  expect(await agent.api('GET', path)).toMatchObject({ Protocol: 'http2' });
  await page.emulateMedia({ colorScheme: 'dark' });
  await audit(page, 'config-conflict');
  await button(page, 'Overwrite').click();
  await page.getByRole('link', { name: entry.Name }).click();
  await expect(editor(page)).toContainText('grpc');
  await agent.api('PUT', '/v1/config', { ...entry, Protocol: 'tcp' });
  await expect(editor(page)).toContainText('tcp');

  await button(page, 'Delete').click();
  await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click();
  await expect(page.getByText('Config entry deleted')).toBeVisible();
  expect(await agent.api('GET', path)).toBeNull();
});

test('templates are valid, and check-and-set works in a secondary datacenter without ACLs', async ({ page, open }) => {
  const config = { server: true, bootstrap_expect: 1, acl: {} };
  const primary = await Agent.start('primary', config);
  const secondary = await Agent.start('secondary', { ...config, datacenter: 'dc2', retry_join_wan: [primary.wan] });
  try {
    await primary.waitForNodes(1);
    for (const [Kind, { template }] of kinds) {
      // An inline certificate needs the user's key.
      if (!template || Kind === 'inline-certificate') continue;
      await primary.api('PUT', '/v1/config', { Kind, ...template });
      const [stored] = await primary.api<object[]>('GET', `/v1/config/${Kind}`);
      await expect.soft(primary.api('PUT', '/v1/config', stored), `save ${Kind} as it was read`).resolves.toBe(true);
    }
    await secondary.waitForNodes(1);
    await open(`${secondary.url}/ui/dc2/config?kind=mesh`, '');
    await page.getByRole('link', { name: 'mesh', exact: true }).click();
    await write(page, JSON.stringify({ Kind: 'mesh', Meta: { from: 'dc2' } }));
    await button(page, 'Review changes').click();
    await button(page, 'Save').click();
    await expect(page.getByText('Config entry saved')).toBeVisible();
    expect(await primary.api('GET', '/v1/config/mesh/mesh')).toMatchObject({ Meta: { from: 'dc2' } });
  } finally {
    await Promise.all([primary.stop(), secondary.stop()]);
  }
});

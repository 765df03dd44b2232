import { readFile } from 'node:fs/promises';
import { audit, auditNarrow, expect, test } from './support/fixtures';
import { button, confirm, download, editor, listKeys, putKeys, stored, upload } from './support/kv';

test('an export without a login says that it may lack keys', async ({ page, open, agent }) => {
  const anonymous = '/v1/acl/token/00000000-0000-0000-0000-000000000002';
  const Rules = 'key_prefix "public/" { policy = "read" } key "public/secret" { policy = "deny" }';
  const { ID } = await agent.api<{ ID: string }>('PUT', '/v1/acl/policy', { Name: 'transfer-public', Rules });
  await agent.api('PUT', anonymous, { Policies: [{ ID }] });
  try {
    await putKeys(agent, { 'public/a': '', 'public/secret': '' });
    await open('/ui/dc1/kv/public/', '');
    await expect(page.getByRole('table', { name: 'Keys' })).toBeVisible();
    await button(page, 'Export').click();
    await expect(page.getByRole('dialog')).toContainText('will be missing from the file');
    await confirm(page, 'Export');
    await expect(page.getByText('Exported 1 key, without any that ACLs hide')).toBeVisible();
  } finally {
    await agent.api('PUT', anonymous, {});
    await agent.api('DELETE', `/v1/acl/policy/${ID}`);
  }
});

test('a name that is not UTF-8 is refused, and a real replacement character is not', async ({ page, open, agent }) => {
  await agent.api('PUT', '/v1/kv/legacy/caf%E9', 'a');
  await open('/ui/dc1/kv/legacy/');
  await button(page, 'Export').click();
  await expect(page.getByRole('alert')).toContainText('The name of legacy/caf\uFFFD is not UTF-8');
  await page.reload();
  await button(page, 'Delete legacy/caf\uFFFD').click();
  await expect(page.getByRole('alert')).toContainText('is not UTF-8');
  await agent.api('DELETE', '/v1/kv/legacy/?recurse');
  await putKeys(agent, { 'legacy/\uFFFD': 'a' });
  expect((await download(page, 'Export')).toString()).toContain('legacy/\uFFFD');
  await agent.api('DELETE', '/v1/kv/legacy/?recurse');
});

test('import accepts the encodings that kv import does', async ({ page, open }) => {
  const file = (key: string) => `[{"key": "${key}", "value": ""}]`;
  const utf16 = (text: string) => Buffer.from(text, 'utf16le');
  const dialog = page.getByRole('dialog');
  await open('/ui/dc1/kv');
  for (const [bytes, result] of [
    [Buffer.from(file('é\uFFFD')), 'é\uFFFD'],
    [Buffer.from(`\uFEFF${file('é')}`), 'é'],
    [utf16(`\uFEFF${file('é')}`), 'é'],
    [utf16(`\uFEFF${file('é')}`).swap16(), 'é'],
    [utf16(file('e')), 'Save it as UTF-8'],
    [utf16(`\uFEFF${file('\uD800')}`), 'Save it as UTF-8'],
    [Buffer.from(file('é'), 'latin1'), 'Save it as UTF-8'],
  ] as const) {
    await button(page, 'Import').click();
    await upload(page, bytes);
    await button(dialog, 'Preview').click();
    await expect(dialog).toContainText(result);
    await page.keyboard.press('Escape');
    await expect(dialog).toHaveCount(0);
  }
});

test('a save whose response was lost is recognized as saved', async ({ page, open, agent }) => {
  await putKeys(agent, { 'lost/key': 'old' });
  await open('/ui/dc1/kv/lost/key/edit');
  await editor(page).fill('new');
  await page.route('**/v1/kv/*?*cas=*', (route) => route.fetch().then(() => route.abort()), { times: 1 });
  await button(page, 'Review and save').click();
  await button(page, 'Save').click();
  await expect(page.getByRole('alert')).toContainText('may have been applied');
  await confirm(page, 'Save');
  await expect(page.getByText('Saved lost/key')).toBeVisible();
  await expect(page.getByRole('region', { name: 'Conflict' })).toHaveCount(0);
  expect(await stored(agent, 'lost/key')).toMatchObject({ text: 'new' });
  await agent.api('DELETE', '/v1/kv/lost/key');
});

test("a new key's name is trimmed, but stays in a folder that starts with a space", async ({ page, open, agent }) => {
  await open('/ui/dc1/kv/%20spaced/create');
  await page.getByLabel('Key', { exact: true }).fill(' spaced/key ');
  await button(page, 'Create').click();
  await expect.poll(() => listKeys(agent, '%20spaced/')).toEqual([' spaced/key']);
  await agent.api('DELETE', '/v1/kv/%20spaced/key');
});

test('an import aims at the open folder, and replaces the exported one', async ({ page, open, agent }) => {
  await putKeys(agent, { 'aim/src/db/host': 'h', 'aim/src/db/port': 'p' });
  await open('/ui/dc1/kv/aim/src/');
  const [exported] = await Promise.all([page.waitForEvent('download'), button(page, 'Export').click()]);
  const file = {
    name: exported.suggestedFilename(),
    mimeType: 'application/json',
    buffer: await readFile(await exported.path()),
  };
  async function choose(folder: string) {
    await open(`/ui/dc1/kv/${folder}`);
    await button(page, 'Import').click();
    await page.locator('input[type=file]').setInputFiles(file);
  }
  async function expectPreview(folder: string) {
    await button(page, 'Preview').click();
    await expect(page.getByRole('table', { name: 'Preview' }).locator('code')).toHaveText([`${folder}host`, `${folder}port`]);
  }
  for (const folder of ['', 'aim/', 'aim/src/', 'aim/src/db/']) {
    await choose(folder);
    await expectPreview('aim/src/db/');
  }
  await choose('aim/staging/');
  await expectPreview('aim/staging/db/');
  await button(page, 'Back').click();
  await page.getByLabel('Folder in the file').fill('aim/other');
  await button(page, 'Preview').click();
  await expect(page.getByLabel('Folder in the file')).toHaveAccessibleDescription(/aim\/src\/db\/host, which is outside/);
  await page.getByLabel('Folder in the file').fill('aim/src/db');
  await page.getByLabel('Destination').fill('aim/dst');
  await expectPreview('aim/dst/');
  await button(page, 'Back').click();
  await expect(page.getByRole('dialog')).toContainText('aim/src/db/host is imported as aim/dst/host');
  await audit(page, 'kv-import-folder');
  await auditNarrow(page, 'kv-import-folder');
  await button(page, 'Preview').click();
  await confirm(page, 'Import 2 keys');
  expect(await listKeys(agent, 'aim/dst/')).toEqual(['aim/dst/host', 'aim/dst/port']);
  await agent.api('DELETE', '/v1/kv/aim/?recurse');
});

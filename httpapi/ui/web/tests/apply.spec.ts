import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import type { Locator, Page } from '@playwright/test';
import { Agent, binary, rootToken } from './support/agent';
import { audit, auditNarrow, expect, test } from './support/fixtures';
import { button, confirm, editor, putKeys, save, stored, upload } from './support/kv';

const files = {
  'kv/shop/port': '80',
  'kv/shop/banner': 'sale',
  'policies/Shop.hcl': 'key_prefix "shop/" { policy = "read" }',
  'config/service-defaults/Web.json': JSON.stringify({ Kind: 'service-defaults', Name: 'Web', Protocol: 'http' }),
  'config/service-intentions/db.json': JSON.stringify({
    Kind: 'service-intentions',
    Name: 'db',
    Sources: [{ Name: 'api', Action: 'allow' }],
  }),
};

let agent: Agent;

test.beforeAll(async () => {
  agent = await Agent.start('server', { server: true, bootstrap: true });
  await agent.waitForNodes(1);
  const dir = await mkdtemp(join(tmpdir(), 'lictor-apply-'));
  for (const [path, text] of Object.entries(files)) {
    await mkdir(dirname(join(dir, path)), { recursive: true });
    await writeFile(join(dir, path), text);
  }
  await promisify(execFile)(binary, ['apply', `-http-addr=${agent.url}`, `-token=${rootToken}`, '-prune=team', dir]);
  await rm(dir, { recursive: true });
  await putKeys(agent, {
    'shop/manual': '',
    'lictor/apply/broken': '{"Version": 1, "Keys": "shop/manual"}',
    'lictor/apply/newer': '{"Version": 2, "Keys": ["shop/manual"]}',
  });
});
test.afterAll(() => agent.stop());

const notes = (scope: Page | Locator) => scope.getByRole('note', { name: 'Inventory' });
const managed = (what: string) => [new RegExp(`manages ${what} with the inventory lictor/apply/team. Its next run overwrites`)];

test('a managed key and its dialogs name the inventory', async ({ page, open }) => {
  const dialog = page.getByRole('dialog');
  await open(`${agent.url}/ui/dc1/kv/shop/port/edit`);
  await expect(notes(page)).toHaveText(managed('this key'));
  await editor(page).fill('81');
  await page.getByLabel('TTL').fill('1h');
  await audit(page, 'apply-key');
  await button(page, 'Review and save').click();
  await expect(notes(dialog)).toHaveText(managed('this key'));
  await expect(notes(dialog)).toContainText('While the key has a TTL, a run that must change it fails');
  await audit(page, 'apply-key-review');
  await auditNarrow(page, 'apply-key-review');
  await confirm(page, 'Save');
  expect(await stored(agent, 'shop/port')).toMatchObject({ text: '81' });
  await button(page, 'Delete').click();
  await expect(notes(dialog)).toHaveText(managed('this key'));
  await confirm(page, 'Cancel');

  await open(`${agent.url}/ui/dc1/kv/lictor/apply/team/edit`);
  await expect(notes(page)).toHaveText([
    /inventory of lictor apply -prune=team, and lists 2 keys, 1 policy and 2 config entries/,
  ]);
  await audit(page, 'apply-inventory');
});

test('operations on many keys count the managed ones', async ({ page, open }) => {
  const dialog = page.getByRole('dialog');
  await open(`${agent.url}/ui/dc1/kv/shop/`);
  await button(page, 'Delete').click();
  await expect(notes(dialog)).toHaveText(managed('2 of these keys'));
  await confirm(page, 'Cancel');
  await button(page, 'Move').click();
  await page.getByLabel('Destination').fill('elsewhere');
  await button(dialog, 'Preview').click();
  await expect(notes(dialog)).toHaveText(managed('2 of these keys'));
  await page.keyboard.press('Escape');
  await button(page, 'Import').click();
  await upload(page, Buffer.from('[{"key": "shop/banner", "value": ""}]'));
  await button(dialog, 'Preview').click();
  await page.getByLabel('Overwrite 1 existing key').check();
  await expect(notes(dialog)).toHaveText(managed('1 of these keys'));

  await open(`${agent.url}/ui/dc1/kv/lictor/`);
  await button(page, 'Delete').click();
  await expect(notes(dialog)).toHaveText([/is the inventory of lictor apply -prune=team/]);
});

test('a managed policy asks before it is saved or renamed', async ({ page, open }) => {
  const dialog = page.getByRole('dialog');
  const { ID } = await agent.api<{ ID: string }>('GET', '/v1/acl/policy/name/Shop');
  await open(`${agent.url}/ui/dc1/acls/policies/${ID}`);
  await expect(notes(page)).toHaveText(managed('this policy'));
  await audit(page, 'apply-policy');
  await page.getByLabel('Name', { exact: true }).fill('renamed');
  await button(page, 'Save').click();
  await expect(notes(dialog)).toHaveText(managed('this policy'));
  await expect(notes(dialog)).toContainText('Under its new name it is no longer managed');
  await audit(page, 'apply-policy-rename');
  await confirm(page, 'Cancel');
  expect(await agent.api('GET', `/v1/acl/policy/${ID}`)).toMatchObject({ Name: 'Shop' });
  await button(page, 'Save').click();
  await confirm(page, 'Save anyway');
  await expect(page.getByRole('heading', { name: 'renamed' })).toBeVisible();
  await expect(notes(page)).toHaveCount(0);
});

test('a managed config entry and its intentions name the inventory', async ({ page, open }) => {
  await open(`${agent.url}/ui/dc1/config/service-defaults/Web`);
  await expect(notes(page)).toHaveText(managed('the config entry service-defaults/Web'));
  await page.getByRole('textbox', { name: 'Config entry' }).fill('{"Kind": "service-defaults", "Name": "Web"}');
  await audit(page, 'apply-entry');
  await button(page, 'Review changes').click();
  await expect(notes(page.getByRole('dialog'))).toHaveText(managed('the config entry service-defaults/Web'));
  await confirm(page, 'Save');
  for (const path of ['default:api:default:db', 'create?source=web&destination=db']) {
    await open(`${agent.url}/ui/dc1/intentions/${path}`);
    await expect(notes(page)).toHaveText(managed('the config entry service-intentions/db'));
  }
  await audit(page, 'apply-intention');
});

test('an invalid inventory marks nothing, and a token that may not read the inventories does not try', async ({ page, open }) => {
  const read = page.waitForResponse('**/v1/kv/lictor/apply/*');
  await open(`${agent.url}/ui/dc1/kv/shop/manual/edit`);
  await read;
  await expect(editor(page)).toBeVisible();
  await expect(notes(page)).toHaveCount(0);

  let reads = 0;
  page.on('request', (request) => (reads += Number(request.url().includes('/v1/kv/lictor/apply/'))));
  await open(`${agent.url}/ui/dc1/kv/shop/banner/edit`, await agent.tokenWith('key_prefix "shop/" { policy = "write" }'));
  await editor(page).fill('closed');
  await save(page);
  await expect(notes(page)).toHaveCount(0);
  await expect(page.getByRole('alert')).toHaveCount(0);
  expect(reads).toBe(0);
});

import { audit, expect, markup, test } from './support/fixtures';
import { button, confirm, download, editor, link, listKeys, maxFlags, putKeys, save, stored, upload } from './support/kv';

test('browse, search, create and delete keys', async ({ page, open, agent }) => {
  await putKeys(agent, { 'shop/db/host': 'db1', 'shop/db/pool/size': '5', 'shop/dbx': '', [`shop/${markup}`]: markup });
  await open('/ui/dc1/kv/shop/');
  await button(page, 'Contents of shop/db/').press('Enter');
  await putKeys(agent, { 'shop/db/live': '' });
  await expect(link(page, 'live')).toBeVisible();
  await expect(link(page, markup)).toBeVisible();
  await audit(page, 'kv-folder');
  await page.getByRole('main').getByRole('searchbox').fill('SIZE');
  await expect(page.getByRole('table').getByRole('link')).toHaveText(['db/pool/size']);

  await link(page, 'New key').click();
  await expect(page).toHaveURL(/\/kv\/shop\/create$/);
  await page.getByLabel('Key', { exact: true }).fill('shop/dbx');
  await editor(page).fill('{"port": 80}');
  await button(page, 'Create').click();
  await expect(page.getByRole('alert')).toContainText('shop/dbx already exists');
  await page.getByLabel('Key', { exact: true }).fill('shop/web.json');
  await audit(page, 'kv-create');
  await button(page, 'Create').click();
  await expect(page).toHaveURL(/\/kv\/shop\/web.json\/edit$/);
  await expect(page.getByText('Modify index')).toBeVisible();
  await editor(page).fill('{"port": }');
  await editor(page).press('Control+s');
  await expect(button(page, 'Save anyway')).toBeVisible();
  await audit(page, 'kv-review');
  await confirm(page, 'Cancel');
  await button(page, 'Discard changes').click();
  await confirm(page, 'Discard');
  await expect(editor(page)).toHaveText('{"port": 80}');

  await button(page, 'Delete').click();
  await confirm(page, 'Delete');
  await button(page, 'Delete shop/db/').click();
  await expect(page.getByRole('dialog')).toContainText('3 keys');
  await confirm(page, 'Delete');
  await expect.poll(() => listKeys(agent, 'shop/')).toEqual([`shop/${markup}`, 'shop/dbx']);

  await button(page, 'Delete shop/dbx').click();
  await expect(page.getByRole('dialog')).toBeVisible();
  await page.goBack();
  await expect(page.getByRole('dialog')).toHaveCount(0);
  expect(await stored(agent, 'shop/dbx')).toBeDefined();
});

test('a proxy that merges slashes cannot make a delete or move reach outside the folder', async ({ page, open, agent }) => {
  await putKeys(agent, { 'merged//db': '', 'merged/db': '', 'merged/x/y': '' });
  await open('/ui/dc1/kv/merged/');
  await page.route('**/v1/kv/**', (route) =>
    route.continue({
      url: route
        .request()
        .url()
        .replace(/(%2F)+/g, '/'),
    }),
  );
  await button(page, 'Delete merged//').click();
  await expect(page.getByRole('alert')).toContainText('The request for merged// returned merged/db');
  await expect(page.getByRole('dialog')).toHaveCount(0);

  await page.getByRole('table').getByRole('link').first().click();
  await expect(button(page, 'Delete merged/x/')).toHaveCount(0);
  await button(page, 'Move').click();
  await page.getByRole('dialog').getByRole('textbox').fill('elsewhere/');
  await page.keyboard.press('Enter');
  await expect(page.getByRole('dialog').getByRole('alert')).toContainText('The request for merged// returned merged/db');

  await page.unrouteAll();
  await open('/ui/dc1/kv/merged/');
  await button(page, 'Delete merged//').click();
  await confirm(page, 'Delete');
  await expect.poll(() => listKeys(agent, 'merged/')).toEqual(['merged/db', 'merged/x/y']);
});

test('every key name and URL form reaches its own key', async ({ page, open, agent }) => {
  const names = ['odd/a b+%2F?#é日', 'odd//x', 'odd/../odd/x', '/odd/x', 'odd/edit', 'odd/create', '..'];
  await putKeys(agent, Object.fromEntries([...names, 'odd/x', 'odd/'].map((name) => [name, `in ${name}`])));
  await open('/ui/dc1/kv');
  for (const name of names) {
    await page.getByRole('main').getByRole('searchbox').fill(name);
    await link(page, name).click();
    await expect(editor(page)).toHaveText(`in ${name}`);
    await editor(page).fill(`new ${name}`);
    await save(page);
    expect(await stored(agent, name)).toMatchObject({ text: `new ${name}` });
    await link(page, 'Key/Value').click();
  }
  for (const [url, value] of [
    ['odd/x/edit', 'in odd/x'],
    ['odd/x', 'in odd/x'],
    ['odd/?edit', 'in odd/'],
    ['odd/edit?edit', 'new odd/edit'],
    ['odd%2F..%2Fodd%2Fx?edit', 'new odd/../odd/x'],
  ] as const) {
    await page.goto(`${agent.url}/ui/dc1/kv/${url}`);
    await expect(editor(page)).toHaveText(value);
  }
  await page.goto(`${agent.url}/ui/kv/odd/?new`);
  await expect(page.getByLabel('Key', { exact: true })).toHaveValue('odd/');
  await link(page, 'Cancel').click();
  await link(page, '../').click();
  await expect(page.getByRole('heading', { name: '../' })).toBeVisible();
  await button(page, 'Delete').click();
  await confirm(page, 'Delete');
  await expect.poll(() => stored(agent, 'odd/../odd/x')).toBeUndefined();
  await link(page, 'Key/Value').click();
  await button(page, 'Delete /').click();
  await confirm(page, 'Delete');
  await expect.poll(() => stored(agent, '/odd/x')).toBeUndefined();
  expect(await stored(agent, 'odd/x')).toBeDefined();
});

test('saving keeps the encoding, flags, TTL, lock and binary values', async ({ page, open, agent }) => {
  const { ID } = await agent.api<{ ID: string }>('PUT', '/v1/session/create', { Name: markup });
  const text = '\uFEFFhost=db1\r\nport=5432\nuser=shop\r\npool=1';
  await agent.api('PUT', `/v1/kv/intact/db.properties?flags=${maxFlags}&ttl=1h&acquire=${ID}`, text);
  await open('/ui/dc1/kv/intact/db.properties/edit');
  await expect(page.getByText(markup)).toBeVisible();
  await editor(page).press('Control+End');
  await page.keyboard.type('0');
  await audit(page, 'kv-key');
  await save(page);
  const kept = { Flags: maxFlags, TTL: '1h', Session: ID, LockIndex: 1 };
  expect(await stored(agent, 'intact/db.properties')).toMatchObject({ ...kept, text: `${text}0` });

  const bytes = Buffer.from(Array.from({ length: 256 }, (_, i) => i));
  await upload(page, bytes);
  await expect(page.getByRole('group', { name: 'Hex preview' })).toContainText('fd fe ff');
  await save(page);
  expect(await stored(agent, 'intact/db.properties')).toMatchObject({ ...kept, Value: bytes.toString('base64') });
  expect(await download(page, 'Download')).toEqual(bytes);
  await page.emulateMedia({ colorScheme: 'dark' });
  await page.setViewportSize({ width: 390, height: 800 });
  await audit(page, 'kv-binary-dark');
  await page.getByLabel('Format').selectOption('base64');
  await editor(page).fill('/wA=');
  await save(page);
  expect(await stored(agent, 'intact/db.properties')).toMatchObject({ ...kept, Value: '/wA=' });
  await agent.api('PUT', `/v1/session/destroy/${ID}`);
});

test('a conflict or a denied write keeps the edit', async ({ page, open, agent }) => {
  await putKeys(agent, { contested: 'first' });
  await open('/ui/dc1/kv/contested/edit');
  await expect(editor(page)).toHaveText('first');
  await putKeys(agent, { contested: 'a\nb\nc\nd' });
  await expect(editor(page)).toHaveText('abcd');
  await editor(page).press('Control+End');
  await page.keyboard.type('2');
  await button(page, 'Review and save').click();
  await expect(button(page, 'Save')).toBeVisible();
  await agent.api('PUT', '/v1/kv/contested?flags=7', 'A\nb\nc\nd');
  await button(page, 'Save').click();
  await expect(page.getByRole('alert')).toContainText('Not saved');
  await confirm(page, 'Cancel');
  await audit(page, 'kv-conflict');
  await button(page, 'Merge into my edit').click();
  await save(page);
  expect(await stored(agent, 'contested')).toMatchObject({ text: 'A\nb\nc\nd2', Flags: '7' });

  await editor(page).fill('mine');
  await putKeys(agent, { contested: 'theirs' });
  await button(page, 'Merge into my edit').click();
  await expect(page.getByText('The two edits overlap')).toBeVisible();
  await agent.api('DELETE', '/v1/kv/contested');
  await expect(page.getByText('deleted while you were editing')).toBeVisible();
  await save(page, 'Overwrite');
  expect(await stored(agent, 'contested')).toMatchObject({ text: 'mine' });

  const policy = { Name: 'contested', Rules: 'key "contested" { policy = "write" }' };
  const { ID } = await agent.api<{ ID: string }>('PUT', '/v1/acl/policy', policy);
  const { SecretID } = await agent.api<{ SecretID: string }>('PUT', '/v1/acl/token', { Policies: [{ ID }] });
  await open('/ui/dc1/kv/contested/edit', SecretID);
  await editor(page).fill('forbidden');
  await expect(button(page, 'Delete')).toBeVisible();
  await agent.api('PUT', `/v1/acl/policy/${ID}`, { ...policy, Rules: 'key "contested" { policy = "read" }' });
  await button(page, 'Review and save').click();
  await button(page, 'Save').click();
  await expect(page.getByRole('dialog')).toContainText('key:write');
  await confirm(page, 'Cancel');
  await expect(editor(page)).toHaveText('forbidden');
});

test('copy and move use check-and-set and overwrite only on request', async ({ page, open, agent }) => {
  async function preview(action: string, destination: string) {
    await button(page, action).click();
    await page.getByLabel('Destination').fill(destination);
    await button(page, 'Preview').click();
  }
  await putKeys(agent, { 'staging/a': 'new', 'live/a': 'old' });
  await agent.api('PUT', `/v1/kv/staging/sub/b?flags=${maxFlags}&ttl=1h`, 'b');
  await open('/ui/dc1/kv/staging/');
  await preview('Move', 'live');
  await expect(button(page, 'Move 1 key')).toBeVisible();
  await page.getByLabel('Overwrite 1 existing key').check();
  await button(page, 'Diff live/a').click();
  await audit(page, 'kv-move');
  await putKeys(agent, { 'staging/a': 'newer' });
  await button(page, 'Move 2 keys').click();
  await expect(page.getByRole('alert')).toContainText('Stopped after writing 0 keys');
  expect(await listKeys(agent, 'live/')).toEqual(['live/a']);
  await button(page, 'Back').click();
  await button(page, 'Preview').click();
  await confirm(page, 'Move 1 key');
  expect(await listKeys(agent, 'staging/')).toEqual(['staging/a']);
  expect(await stored(agent, 'live/sub/b')).toMatchObject({ text: 'b', Flags: maxFlags, TTL: '1h' });

  await link(page, 'a').click();
  await expect(editor(page)).toHaveText('old');
  await preview('Copy', 'staging/');
  await page.getByLabel('Overwrite 1 existing key').check();
  await confirm(page, 'Copy 1 key');
  for (const key of ['staging/a', 'live/a']) expect(await stored(agent, key)).toMatchObject({ text: 'old' });

  await putKeys(agent, Object.fromEntries(Array.from({ length: 128 }, (_, i) => [`bulk/${i}`, 'v'])));
  await agent.api('PUT', '/v1/kv/bulk/5-large', 'x'.repeat(500_000));
  await open('/ui/dc1/kv/bulk/');
  await preview('Move', 'moved');
  await expect(page.getByText('too large for one transaction')).toBeVisible();
  await confirm(page, 'Move 129 keys');
  expect(await listKeys(agent, 'bulk/')).toBeNull();
  expect(await listKeys(agent, 'moved/')).toHaveLength(129);
  expect((await stored(agent, 'moved/5-large'))?.text.length).toBe(500_000);
});

test('an export imports again after Windows has saved it', async ({ page, open, agent }) => {
  await agent.api('PUT', `/v1/kv/exported/é?flags=${maxFlags}&ttl=1h`, new Uint8Array([255, 0]));
  await open('/ui/dc1/kv/exported/');
  const file = (await download(page, 'Export')).toString();
  expect(file).toBe(
    `[\n\t{\n\t\t"key": "exported/é",\n\t\t"flags": ${maxFlags},\n\t\t"value": "/wA=",\n\t\t"ttl": "1h"\n\t}\n]\n`,
  );
  await button(page, 'Import').click();
  await page.getByLabel('Destination').fill('imported');
  await upload(page, Buffer.from('[{"key": "a", "value": "plain text"}]'));
  await button(page, 'Preview').click();
  await expect(page.getByRole('alert')).toContainText('Entry 1 (a): "value" must be base64');
  await audit(page, 'kv-import');
  await upload(page, Buffer.from(`\uFEFF${file.replaceAll('\n', '\r\n')}`, 'utf16le'));
  await button(page, 'Preview').click();
  await confirm(page, 'Import 1 key');
  expect(await stored(agent, 'imported/é')).toMatchObject({ Value: '/wA=', Flags: maxFlags, TTL: '1h' });
});

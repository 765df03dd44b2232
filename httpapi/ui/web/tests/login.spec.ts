import type { Page } from '@playwright/test';
import { rootToken } from './support/agent';
import { expect, test } from './support/fixtures';
import { button, editor, putKeys, save, stored } from './support/kv';
import { account, logIn } from './support/login';
import { startProvider } from './support/oidc';
import { startProxy } from './support/proxy';

test('tabs share logins and logouts, and the token ends with the last tab', async ({ context, page, agent }) => {
  async function newTab() {
    const tab = await context.newPage();
    await tab.goto(`${agent.url}/ui/dc1/acls/policies`);
    return tab;
  }
  const loggedIn = (tab: Page) => expect(tab.getByRole('main')).toContainText('global-management');
  const loggedOut = (tab: Page) => expect(tab.getByRole('main')).toContainText('anonymous token lacks');
  await page.close();
  const [first, earlier] = [await newTab(), await newTab()];
  await logIn(first, rootToken);
  const [later, away] = [await newTab(), await newTab()];
  for (const tab of [first, earlier, later, away]) await loggedIn(tab);
  expect(JSON.stringify(await context.storageState())).not.toContain(rootToken);

  await away.goto(`${agent.url}/v1/status/leader`); // keeps its sessionStorage, but gets no messages
  await button(later, 'Log out').click();
  for (const tab of [first, earlier, later]) await loggedOut(tab);
  await away.goBack();
  await loggedOut(away);

  await logIn(first, rootToken);
  for (const tab of context.pages()) await tab.close();
  await loggedOut(await newTab());
});

test('clusters under different prefixes of one proxy do not share a login', async ({ context, page, agent }) => {
  const proxy = await startProxy(agent.url, { '/a/': '/', '/b/': '/' });
  try {
    await page.goto(`${proxy.url}/a/ui/`);
    await logIn(page, rootToken);
    for (const tab of [await context.newPage(), page]) {
      await tab.goto(`${proxy.url}/b/ui/`);
      await expect(account(tab)).toContainText('Not logged in');
    }
  } finally {
    proxy.stop();
  }
});

test('logging in again after the token is deleted keeps an edit', async ({ page, open, agent }) => {
  async function expiring(path: string, edit: () => Promise<void>) {
    const json = { Policies: [{ Name: 'global-management' }] };
    const user = await agent.api<{ AccessorID: string; SecretID: string }>('PUT', '/v1/acl/token', json);
    await open(`/ui/dc1/${path}`, user.SecretID);
    await edit();
    await agent.api('DELETE', `/v1/acl/token/${user.AccessorID}`);
    await expect(page.getByRole('main')).toContainText('Your token has expired');
    await logIn(page, rootToken);
    await expect(page.getByRole('alert')).toHaveCount(0);
  }
  await putKeys(agent, { relogin: 'old' });
  await expiring('kv/relogin/edit', () => editor(page).fill('new'));
  await save(page);
  expect(await stored(agent, 'relogin')).toMatchObject({ text: 'new' });

  const entry = { Kind: 'service-defaults', Name: 'relogin', Protocol: 'tcp' };
  const text = page.getByRole('textbox', { name: 'Config entry' });
  await agent.api('PUT', '/v1/config', entry);
  await expiring('config/service-defaults/relogin', () => text.fill(JSON.stringify({ ...entry, Protocol: 'grpc' })));
  await expect(text).toContainText('grpc');
});

test('an edit survives another token, but not a logout', async ({ page, open, agent }) => {
  await open('/ui/dc1/intentions/create');
  await page.getByLabel('Description').fill('unsaved');
  await logIn(page, await agent.tokenWith('service_prefix "" { policy = "read", intentions = "write" }'));
  await expect(page.getByLabel('Description')).toHaveValue('unsaved');
  await Promise.all([page.waitForEvent('dialog').then((dialog) => dialog.accept()), button(page, 'Log out').click()]);
  await expect(page.getByLabel('Description')).toHaveValue('');
});

test('a suspended tab keeps its edit through a new login, but not through a logout', async ({ context, page, open, agent }) => {
  // A suspended tab can be shown before it gets the messages of the others.
  await page.addInitScript(() => Object.defineProperty(BroadcastChannel.prototype, 'onmessage', { set: () => undefined }));
  const show = () => page.evaluate(() => document.dispatchEvent(new Event('visibilitychange')));
  const description = page.getByLabel('Description');
  await open('/ui/dc1/intentions/create');
  await description.fill('unsaved');
  const other = await context.newPage();
  await other.goto(`${agent.url}/ui/`);
  await logIn(other, rootToken);
  await expect(async () => {
    await show();
    expect(await account(page).innerText()).toContain('Not logged in');
  }).toPass({ timeout: 20_000 });
  await expect(description).toHaveValue('unsaved');

  await button(other, 'Log out').click();
  await logIn(other, rootToken);
  await expect.poll(() => show().then(() => description.inputValue())).toBe('');
});

test('a logout clears the edits and dialogs of every tab', async ({ context, page, open, agent }) => {
  const { AccessorID } = await agent.api<{ AccessorID: string }>('GET', '/v1/acl/token/self');
  await putKeys(agent, { 'vault/password': 'hunter2' });
  await open(`/ui/dc1/acls/tokens/${AccessorID}`);
  await page.getByLabel('Description').fill('unsaved');
  await button(page, 'Show secret').click();
  await expect(page.getByRole('main')).toContainText(rootToken);
  const [editing, deleting] = [await context.newPage(), await context.newPage()];
  await editing.goto(`${agent.url}/ui/dc1/kv/vault/password/edit`);
  await editor(editing).fill('hunter23');
  await deleting.goto(`${agent.url}/ui/dc1/kv/vault/`);
  await button(deleting, 'Delete vault/password').click();
  await expect(deleting.getByRole('dialog')).toBeVisible();

  await Promise.all([editing.waitForEvent('dialog').then((dialog) => dialog.accept()), button(editing, 'Log out').click()]);
  for (const tab of [page, editing, deleting]) {
    await expect(account(tab)).toContainText('Not logged in');
    await expect(tab.getByText(new RegExp(`${rootToken}|hunter2|Show secret`))).toHaveCount(0);
    await expect(tab.getByRole('dialog')).toHaveCount(0);
  }
  await agent.api('DELETE', '/v1/kv/vault/?recurse');
});

test('a pasted secret stays out of the URL', async ({ page, open, agent }) => {
  await open('/ui/dc1/acls/tokens');
  await page.getByRole('searchbox').fill(rootToken);
  expect(page.url()).not.toContain(rootToken);
  await open('/ui/dc1/acls/explain');
  const accessor = page.getByLabel('Token accessor ID');
  await accessor.fill(rootToken);
  await button(page, 'Check').click();
  await expect(accessor).toHaveAccessibleDescription(/not its secret ID/);
  expect(page.url()).not.toContain(rootToken);
  const { AccessorID } = await agent.api<{ AccessorID: string }>('GET', '/v1/acl/token/self');
  await accessor.fill(AccessorID);
  await button(page, 'Check').click();
  await expect(page.getByRole('region', { name: 'Result' })).toContainText('Allowed');
  expect(page.url()).toContain(AccessorID);
});

test('an OIDC login uses a temporary tab to keep an edit', async ({ context, page, open, agent }) => {
  const provider = await startProvider();
  try {
    await agent.api('PUT', '/v1/acl/auth-method', {
      Name: 'login-sso',
      Type: 'oidc',
      Config: {
        OIDCDiscoveryURL: provider.issuer,
        OIDCClientID: 'ui',
        OIDCClientSecret: 'client-secret',
        AllowedRedirectURIs: [`${agent.url}/ui/oidc/callback`],
      },
    });
    await agent.api('PUT', '/v1/acl/binding-rule', {
      AuthMethod: 'login-sso',
      BindType: 'policy',
      BindName: 'global-management',
    });
    await open('/ui/dc1/intentions/create');
    await page.getByLabel('Description').fill('unsaved');
    await button(page, 'Switch token').click();
    await button(page, 'Continue with login-sso').click();
    await expect(account(page)).toContainText('Logged in with login-sso');
    await expect(page.getByRole('dialog')).toHaveCount(0);
    await expect(page.getByLabel('Description')).toHaveValue('unsaved');
    await expect.poll(() => context.pages().length).toBe(1);
  } finally {
    await agent.api('DELETE', '/v1/acl/auth-method/login-sso');
    provider.stop();
  }
});

test('a logout in another tab shows a plain denial on a key page', async ({ context, page, open, agent }) => {
  await putKeys(agent, { 'denied-later': 'value' });
  await open('/ui/dc1/kv/denied-later/edit');
  await expect(editor(page)).toHaveText('value');
  const other = await context.newPage();
  await other.goto(`${agent.url}/ui/`);
  // The page shows the error of the watch while the read of the key is pending.
  await page.route('**/v1/kv/denied-later*', () => undefined);
  await button(other, 'Log out').click();
  await expect(page.getByRole('alert')).toContainText(/^Access deniedPermission denied: anonymous token/);
  await agent.api('DELETE', '/v1/kv/denied-later');
});

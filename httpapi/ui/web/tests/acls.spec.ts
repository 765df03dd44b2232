import type { Page } from '@playwright/test';
import type { Policy, Token } from '../src/pages/acls/types';
import { Agent, rootToken } from './support/agent';
import { audit, expect, markup, test as base } from './support/fixtures';
import { startProvider } from './support/oidc';

const test = base.extend<{ provider: Awaited<ReturnType<typeof startProvider>> }>({
  // eslint-disable-next-line no-empty-pattern -- Playwright requires the pattern
  provider: async ({}, use) => {
    const provider = await startProvider();
    await use(provider);
    provider.stop();
  },
});

function controls(page: Page) {
  const button = (name: string) => page.getByRole('button', { name, exact: true });
  const field = (name: string) => page.getByRole('textbox', { name, exact: true });
  const heading = (name: string) => expect(page.getByRole('heading', { name, exact: true })).toBeVisible();
  const follow = (name: string) => page.getByRole('main').getByRole('link', { name, exact: true }).click();
  return {
    button,
    field,
    heading,
    follow,
    account: page.getByRole('region', { name: 'Account' }),
    storedToken: () => page.evaluate(() => sessionStorage.getItem('lictor-token')),
    edit: async (name: string, text: string) => {
      await field(name).press('ControlOrMeta+a');
      await page.keyboard.insertText(text);
    },
    create: async (title: string) => {
      await button('Create').click();
      await heading(title);
    },
    clone: async () => {
      await follow('Clone');
      await expect(button('Create')).toBeVisible();
    },
    remove: async (nextTitle = 'Access control') => {
      await button('Delete').click();
      await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click();
      await heading(nextTitle);
    },
    logIn: async (secret: string) => {
      await page.getByLabel('ACL token').fill(secret);
      await page.getByRole('dialog').getByRole('button', { name: 'Log in' }).click();
    },
  };
}

test('policies and roles', async ({ page, open, agent }) => {
  const { button, field, follow, edit, create, clone, remove } = controls(page);
  const read = (name: string) => agent.api<Policy>('GET', `/v1/acl/policy/name/${name}`);
  await open('/ui/dc1/acls/policies/create');
  await field('Name').fill('acls-app');
  await field('Datacenters').fill('dc1, dc2');
  await edit('Rules', 'operator = "maybe"');
  await button('Create').click();
  await expect(page.getByRole('alert')).toContainText('maybe');
  await edit('Rules', 'operator = "read"');
  await create('acls-app');
  const policy = await read('acls-app');
  expect(policy).toMatchObject({ Rules: 'operator = "read"', Datacenters: ['dc1', 'dc2'] });

  await agent.api('PUT', `/v1/acl/policy/${policy.ID}`, { ...policy, Description: 'concurrent edit' });
  await field('Description').fill(markup);
  await button('Save').click();
  await button('Overwrite').click();
  await expect.poll(() => read('acls-app')).toMatchObject({ Description: markup });

  await open('/ui/dc1/acls/roles');
  await follow('Create role');
  await field('Name').fill('acls-team');
  await page.getByRole('checkbox', { name: 'acls-app' }).check();
  await create('acls-team');
  await audit(page, 'role');
  await follow('acls-app');
  await expect(page.getByRole('table', { name: 'Roles' })).toContainText('acls-team');
  await audit(page, 'policy');
  await clone();
  await create('acls-app-copy');
  expect(await read('acls-app-copy')).toMatchObject({ Rules: policy.Rules });
  await remove();
  expect(await read('acls-app-copy')).toBeNull();
  await expect(page.getByRole('row', { name: 'acls-app' })).toContainText(markup);
  await audit(page, 'policies');
  await follow('Roles');
  await follow('acls-team');
  await remove();
  expect(await agent.api('GET', '/v1/acl/role/name/acls-team')).toBeNull();
});

test('tokens', async ({ page, open, agent }) => {
  const { button, field, create, clone, remove } = controls(page);
  const read = () => agent.api<Token>('GET', `/v1/acl/token/${page.url().split('/').pop()}`);
  await open('/ui/dc1/acls/tokens/create');
  await field('Description').fill(markup);
  await field('Expires after').fill('1h');
  await button('Add service identity').click();
  await field('Service name').fill('acls-web');
  await button('Add node identity').click();
  await field('Node name').fill('acls-node');
  await button('Add templated policy').click();
  await page.getByRole('combobox', { name: 'Template' }).selectOption('builtin/dns');
  await create(markup);
  const token = await read();
  expect(token).toMatchObject({
    ServiceIdentities: [{ ServiceName: 'acls-web' }],
    NodeIdentities: [{ NodeName: 'acls-node', Datacenter: 'dc1' }],
    TemplatedPolicies: [{ TemplateName: 'builtin/dns' }],
  });
  expect(Date.parse(token.ExpirationTime!) - Date.parse(token.CreateTime!)).toBe(3_600_000);
  expect(await page.content()).not.toContain(token.SecretID);
  await audit(page, 'token');
  await button('Show secret').click();
  await expect(page.getByText(token.SecretID)).toBeVisible();
  await button('Remove node identity 1').click();
  await button('Save').click();
  await expect(page.getByText('Saved token')).toBeVisible();
  expect(await read()).not.toHaveProperty('NodeIdentities');

  page.on('dialog', (dialog) => void dialog.accept());
  await clone();
  await create(`Clone of ${markup}`);
  expect(await read()).toMatchObject({ ExpirationTime: token.ExpirationTime, ServiceIdentities: token.ServiceIdentities });
  await remove();
  await audit(page, 'tokens');
  await page.getByLabel('Search tokens').fill('acls-web');
  await expect(page.locator('tbody tr')).toHaveCount(1);
  await page.goBack();
  await expect(page.getByText('This token does not exist')).toBeVisible();

  await page.setViewportSize({ width: 390, height: 800 });
  await page.emulateMedia({ colorScheme: 'dark' });
  await open(`/ui/dc1/acls/tokens/${token.AccessorID}`, await agent.tokenWith('acl = "read"'));
  await expect(field('Description')).toBeDisabled();
  await expect(page.getByText('Requires acl:write')).toBeVisible();
  await audit(page, 'token-read-only');
});

test('token login and denials', async ({ page, open, agent }) => {
  const { button, field, follow, heading, account, logIn, storedToken } = controls(page);
  const policy = await agent.api<Policy>('PUT', '/v1/acl/policy', {
    Name: 'acls-reader',
    Rules: 'key_prefix "" { policy = "read" }',
  });
  const user = await agent.api<Token>('PUT', '/v1/acl/token', { Description: markup, Policies: [{ ID: policy.ID }] });
  await open('/ui/dc1/acls', '');
  await page.getByRole('alert').getByRole('button', { name: 'Log in' }).click();
  await logIn(user.AccessorID);
  await expect(page.getByRole('dialog')).toContainText('does not exist');
  expect(await storedToken()).toBeFalsy();
  await logIn(user.SecretID);
  await expect(account).toContainText(markup);
  await follow('Why was this denied?');
  await heading('Ask an administrator');
  await expect(field('Token accessor ID')).toHaveValue(user.AccessorID);
  await button('Use another token').click();
  await logIn(rootToken);
  const result = page.getByRole('region', { name: 'Result' });
  await expect(result).toContainText('acl = "read"');

  const denial = await fetch(`${agent.url}/v1/kv/acls/a"b`, { method: 'PUT', headers: { 'X-Consul-Token': user.SecretID } });
  await field('Token accessor ID').fill(await denial.text());
  await expect(field('Name')).toHaveValue('acls/a"b');
  await button('Check').click();
  await expect(result).toContainText(/Denied.*acls-reader/);
  await audit(page, 'explain');
  await follow('Create a policy with this rule');
  await expect(field('Rules')).toContainText('policy = "write"');
  await button('Log out').click();
  await expect(account).toContainText('Not logged in');
  expect(await storedToken()).toBeNull();

  await agent.api('DELETE', `/v1/acl/token/${user.AccessorID}`);
  await open('/ui/dc1/acls', user.SecretID);
  await expect(account).toContainText('Token expired or deleted');
  await expect(page.getByRole('main')).toContainText('Your token has expired');
  await audit(page, 'expired');
});

test('auth methods and binding rules', async ({ page, open, agent, provider }) => {
  const { button, field, follow, edit, create, clone, remove } = controls(page);
  const rules = () => agent.api('GET', '/v1/acl/binding-rules?authmethod=acls-method');
  await open('/ui/dc1/acls/auth-methods/create');
  await field('Name').fill('acls-method');
  await edit(
    'Configuration',
    JSON.stringify({
      OIDCDiscoveryURL: provider.issuer,
      OIDCClientID: 'ui',
      OIDCClientSecret: 'client-secret',
      AllowedRedirectURIs: [agent.url],
    }),
  );
  await create('acls-method');
  await follow('Create binding rule');
  await field('Bind name').fill('operators');
  await audit(page, 'binding-rule');
  await create('acls-method');
  expect(await rules()).toMatchObject([{ BindType: 'role', BindName: 'operators' }]);
  await field('Display name').fill(markup);
  await button('Save').click();
  await expect(page.getByText('Saved auth method')).toBeVisible();
  expect(await agent.api('GET', '/v1/acl/auth-method/acls-method')).toMatchObject({
    DisplayName: markup,
    Config: { OIDCClientSecret: 'client-secret' },
  });
  expect(await page.content()).not.toContain('client-secret');
  await audit(page, 'auth-method');
  page.on('dialog', (dialog) => void dialog.accept());
  await follow('operators');
  await expect(field('Bind name')).toHaveValue('operators');
  await remove('acls-method');
  expect(await rules()).toEqual([]);
  await clone();
  await field('Name').fill('acls-method');
  await button('Create').click();
  await expect(page.getByRole('alert')).toContainText('already exists');
  await follow('Cancel');
  await follow('acls-method');
  await remove();
  expect(await agent.api('GET', '/v1/acl/auth-method/acls-method')).toBeNull();
});

test('OIDC login and logout', async ({ page, open, agent, provider, browser }) => {
  const { button, account, storedToken } = controls(page);
  const names = { Name: 'acls-sso', DisplayName: 'Company SSO' };
  await agent.api('PUT', '/v1/acl/auth-method', {
    ...names,
    Type: 'oidc',
    Config: {
      OIDCDiscoveryURL: provider.issuer,
      OIDCClientID: 'ui',
      OIDCClientSecret: 'client-secret',
      AllowedRedirectURIs: [`${agent.url}/ui/oidc/callback`],
    },
  });
  await agent.api('PUT', '/v1/acl/auth-method', {
    Name: 'acls-jwt',
    Type: 'jwt',
    Config: { JWKSURL: `${provider.issuer}/keys` },
  });
  await agent.api('PUT', '/v1/acl/binding-rule', { AuthMethod: names.Name, BindType: 'policy', BindName: 'global-management' });
  const listed = await fetch(`${agent.url}/v1/internal/ui/oidc-auth-methods`, { headers: { 'X-Consul-Token': 'expired' } });
  expect(await listed.json()).toEqual([names]);
  const issued = () => agent.api('GET', '/v1/acl/tokens?authmethod=acls-sso');

  const start = `${agent.url}/ui/dc1/acls/auth-methods?filter=acls`;
  await open(start, '');
  provider.refusal = markup;
  await account.getByRole('button', { name: 'Log in' }).click();
  await button('Continue with Company SSO').click();
  await expect(page.getByRole('dialog')).toContainText(`refused the login: ${markup}`);
  await audit(page, 'login');
  provider.refusal = '';
  await button('Continue with Company SSO').click();
  await expect(account).toContainText('Logged in with acls-sso');
  await expect(page).toHaveURL(start);
  await audit(page, 'auth-methods');

  // Another tab can neither finish a login nor destroy a token that it did not create.
  const tab = await browser.newPage();
  const other = controls(tab);
  await tab.goto(`${agent.url}/ui/oidc/callback?code=a&state=b`);
  await expect(tab.getByRole('dialog')).toContainText('did not start in this browser tab');
  await other.logIn((await storedToken())!);
  await other.button('Log out').click();
  await expect(other.account).toContainText('Not logged in');
  await tab.close();
  expect(await issued()).toHaveLength(1);
  await button('Log out').click();
  await expect.poll(issued).toEqual([]);
});

test('a secondary datacenter without token replication', async ({ page, open }) => {
  const { button, field, create, account, logIn } = controls(page);
  const server = { server: true, bootstrap_expect: 1 };
  const primary = await Agent.start('primary', server);
  await primary.waitForNodes(1);
  const secondary = await Agent.start('secondary', { ...server, datacenter: 'dc2', retry_join_wan: [primary.wan] });
  try {
    await expect(() => primary.api('GET', '/v1/acl/policies?dc=dc2')).toPass();
    await open(`${primary.url}/ui/dc2/acls/tokens/create`, '');
    await account.getByRole('button', { name: 'Log in' }).click();
    await logIn(rootToken);
    await expect(account).toContainText('Initial Management Token');
    await field('Description').fill('from dc2');
    await create('from dc2');
    await button('Show secret').click();
    const token = await primary.api<Token>('GET', `/v1/acl/token/${page.url().split('/').pop()}`);
    await expect(page.getByText(token.SecretID)).toBeVisible();
  } finally {
    await Promise.all([primary.stop(), secondary.stop()]);
  }
});

test('ACLs disabled', async ({ page, open }) => {
  const server = await Agent.start('no-acls', { server: true, bootstrap_expect: 1, acl: {} });
  try {
    await open(`${server.url}/ui/dc1/acls/tokens`, '');
    await controls(page).heading('ACLs are disabled');
    await expect(controls(page).account).toHaveCount(0);
    await audit(page, 'acls-disabled');
  } finally {
    await server.stop();
  }
});

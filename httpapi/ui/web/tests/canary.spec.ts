import type { Page, Route } from '@playwright/test';
import { sections, type SectionName } from '../src/app/sections';
import { Agent, rootToken } from './support/agent';
import { audit, expect, test } from './support/fixtures';
import { button, editor, link, putKeys, save, stored } from './support/kv';
import { account, logIn } from './support/login';

/** Stands for every secret. It is stored in each kind of object, and typed into each search. */
const canary = 'ca9a4711-0000-4000-8000-00000000cafe';
const tokenID = 'acce5501-0000-4000-8000-000000000001';

let agent: Agent;
const ids = { policy: '', role: '', rule: '', query: '' };

test.beforeAll(async () => {
  agent = await Agent.start('bird', {
    server: true,
    bootstrap_expect: 1,
    peering: { enabled: true },
    connect: { enabled: true },
  });
  await agent.waitForNodes(1);
  const create = async (path: string, body: object, method = 'PUT') => (await agent.api<{ ID: string }>(method, path, body)).ID;
  const [Description, Meta] = [canary, { secret: canary }];
  await agent.api('PUT', '/v1/kv-history/settings/vault/', {});
  await putKeys(agent, { 'vault/password': canary });
  await agent.api('PUT', '/v1/catalog/register', {
    Node: 'nest',
    Address: '192.0.2.1',
    NodeMeta: Meta,
    Service: { Service: 'db', Port: 80, Tags: [canary], Meta },
    Check: { Name: 'ready', ServiceID: 'db', Status: 'critical', Output: canary },
  });
  await agent.api('PUT', '/v1/connect/intentions/exact?source=web&destination=db', { Action: 'allow', Description });
  await agent.api('PUT', '/v1/config', { Kind: 'service-defaults', Name: 'db', Meta });
  await agent.api('POST', '/v1/peering/token', { PeerName: 'west', Meta });
  await agent.api('PUT', '/v1/operator/quota/vault', { KeyPrefix: 'vault/', MaxKeys: 10, Description });
  await agent.api('PUT', '/v1/acl/token', { AccessorID: tokenID, SecretID: canary });
  const Config = { BoundIAMPrincipalARNs: ['arn:aws:iam::123456789012:role/app'], ServerIDHeaderValue: canary };
  await agent.api('PUT', '/v1/acl/auth-method', { Name: 'iam', Type: 'aws-iam', Config });
  ids.policy = await create('/v1/acl/policy', { Name: 'vault', Rules: `# ${canary}` });
  ids.role = await create('/v1/acl/role', { Name: 'vault', Description, Policies: [{ ID: ids.policy }] });
  ids.rule = await create('/v1/acl/binding-rule', { AuthMethod: 'iam', BindType: 'role', BindName: canary });
  ids.query = await create('/v1/query', { Name: 'find', Service: { Service: 'db', Tags: [canary] } }, 'POST');
});
test.afterAll(() => agent.stop());

/** Returns the markup and the input of a part of the page, with those of its editors. */
const contentOf = (page: Page, selector: string) =>
  page.locator(selector).evaluate(function read(root: Element | ShadowRoot): string {
    const hidden = [...root.querySelectorAll('*')].map((e) => (e.shadowRoot ? read(e.shadowRoot) : 'value' in e ? e.value : ''));
    return [root.innerHTML, ...hidden].join();
  });

async function expectGone(page: Page, secret = canary) {
  const state = () =>
    page.evaluate(() => JSON.stringify([location.href, history.state, { ...sessionStorage }, { ...localStorage }]));
  await expect.poll(async () => `${await contentOf(page, 'html')}${await state()}`.includes(secret)).toBe(false);
}

/** Brings a secret onto a page. It returns that secret, unless it is the canary. */
type Step = (page: Page) => Promise<string | void>;

const search: Step = (page) => page.getByRole('searchbox').last().fill(canary);
const press =
  (name: string): Step =>
  (page) =>
    button(page, name).click();
const type =
  (label: string): Step =>
  (page) =>
    page.getByRole('textbox', { name: label, exact: true }).pressSequentially('x');
const openConfig: Step = (page) => page.getByText('Configuration (may contain secrets)').click();

async function generatePeeringToken(page: Page) {
  await button(page, 'Generate token').click();
  await page.getByLabel('Peer name').fill(`peer-${Date.now()}`);
  await button(page, 'Generate').click();
  return page.getByLabel('Peering token').inputValue();
}

/** The pages of each section, as a path and steps. Forms get an edit, which must not preserve their page. */
const pages = (): Record<SectionName, [string, ...Step[]][]> => ({
  overview: [['', search]],
  services: [['', search], ['/db', search], ['/db/instances/nest/db']],
  nodes: [['', search], ['/nest']],
  kv: [
    ['/vault/', search],
    ['/vault/?history', search],
    ['/vault/password/edit'],
    ['/vault/password/edit', type('Value'), press('Review and save')],
    ['/vault/password/edit', press('Copy')],
  ],
  intentions: [
    ['', search],
    ['/default:web:default:db', type('Description')],
  ],
  config: [
    ['', search],
    ['/service-defaults/db', type('Config entry')],
  ],
  queries: [['', search], [`/${ids.query}`], [`/${ids.query}/edit`, type('Name')]],
  peers: [['', search], ['', generatePeeringToken], ['/west/metadata']],
  top: [['', () => agent.api('PUT', `/v1/kv/${canary}/load`, '1').then(() => undefined)]],
  quotas: [['?edit=vault', type('Description')]],
  acls: [
    ['/tokens', search],
    [`/tokens/${tokenID}`, type('Description'), press('Show secret')],
    ['/policies', search],
    [`/policies/${ids.policy}`, type('Description'), search],
    ['/roles', search],
    [`/roles/${ids.role}`, type('Description')],
    ['/auth-methods', search],
    ['/auth-methods/iam/auth-method', openConfig, type('Configuration')],
    [`/binding-rules/${ids.rule}`, type('Description')],
  ],
});

const createToken = (...policies: string[]) =>
  agent.api<{ AccessorID: string; SecretID: string }>('PUT', '/v1/acl/token', { Policies: policies.map((Name) => ({ Name })) });

async function openTab(beside: Page) {
  const tab = await beside.context().newPage();
  await tab.goto(`${agent.url}/ui/dc1/nothing`);
  return tab;
}

async function deleteToken(page: Page, accessorID: string) {
  await agent.api('DELETE', `/v1/acl/token/${accessorID}`);
  await page.evaluate(() => document.dispatchEvent(new Event('visibilitychange'))); // spares the wait for the next poll
  await expect(account(page)).toContainText('Token expired or deleted');
}

const endings: Record<string, (tabs: { page: Page; other: Page }, accessorID: string) => Promise<void>> = {
  'a logout': ({ other }) => button(other, 'Log out').click(),
  'a switch of token': async ({ other }) => logIn(other, (await createToken()).SecretID),
  'the deletion of the token': ({ page }, accessorID) => deleteToken(page, accessorID),
};

for (const [ending, end] of Object.entries(endings)) {
  for (const { name } of sections) {
    test(`no page of ${name} keeps a secret after ${ending}`, async ({ page }) => {
      page.on('dialog', (dialog) => void dialog.accept());
      const other = await openTab(page);
      for (const [path, ...steps] of pages()[name]) {
        await test.step(name + path, async () => {
          const { AccessorID, SecretID } = await createToken('global-management');
          await logIn(other, SecretID);
          await page.goto(`${agent.url}/ui/dc1/${name}${path}`);
          let secret = canary;
          for (const step of steps) secret = (await step(page)) ?? secret;
          await expect.poll(async () => (await contentOf(page, 'main')).includes(secret)).toBe(true);
          await end({ page, other }, AccessorID);
          await expectGone(page, secret);
        });
      }
    });
  }
}

test('a search does not return with Back or a reload, but a link survives the first login', async ({ page }) => {
  const searchbox = page.getByRole('searchbox');
  await page.goto(`${agent.url}/ui/dc1/services?filter=${canary}`);
  await logIn(page, rootToken);
  await expect(searchbox).toHaveValue(canary);
  await page.getByRole('link', { name: 'Nodes' }).click();
  await page.getByRole('searchbox', { name: 'Search nodes' }).fill(canary);
  await page.getByRole('link', { name: 'Key/Value' }).click();
  await page.getByRole('searchbox', { name: 'names and values' }).fill(canary);
  expect(page.url()).not.toContain(canary);
  await link(page, 'vault/password').click();
  await page.goBack();
  await expect(searchbox).toHaveValue(canary);

  await button(page, 'Log out').click();
  await expectGone(page);
  await page.goBack();
  await expect(page).toHaveURL(/\/nodes$/);
  await page.reload();
  await page.goBack();
  await expect(page).toHaveURL(/\/services$/);
  await expectGone(page);
});

test('a logout discards a secret that is typed into the login dialog of another tab', async ({ page }) => {
  await page.goto(`${agent.url}/ui/`);
  await logIn(page, rootToken);
  await button(page, 'Switch token').click();
  await page.getByLabel('ACL token').fill(canary);
  await button(await openTab(page), 'Log out').click();
  await expectGone(page);
});

test('an edit is hidden from a token that may only read, and returns with one that may save it', async ({ page }) => {
  const description = page.getByLabel('Description');
  await page.goto(`${agent.url}/ui/dc1/acls/tokens/${tokenID}`);
  await logIn(page, rootToken);
  await description.fill('unsaved');
  await button(page, 'Show secret').click();
  await logIn(page, await agent.tokenWith('acl = "read"'));
  await expect(page.getByRole('main')).toContainText(/unsaved edit is hidden.*Requires acl:write/);
  await expect(description).toHaveValue('');
  await expectGone(page);
  await audit(page, 'edit-hidden');
  await logIn(page, rootToken);
  await expect(description).toHaveValue('unsaved');
  await button(page, 'Save').click();
  await expect(page.getByText('Saved token')).toBeVisible();
  expect(await agent.api('GET', `/v1/acl/token/${tokenID}`)).toMatchObject({ Description: 'unsaved', SecretID: canary });
});

test('a hidden edit still detects a conflict, and ends with its page', async ({ page }) => {
  await putKeys(agent, { first: 'old', second: 'other' });
  const [user, weak] = [await createToken('global-management'), await createToken()];
  await page.goto(`${agent.url}/ui/dc1/kv/first/edit`);
  await logIn(page, user.SecretID);
  await editor(page).fill('mine');
  await deleteToken(page, user.AccessorID);
  await putKeys(agent, { first: 'theirs' });
  await logIn(page, rootToken);
  await save(page, 'Overwrite');
  expect(await stored(agent, 'first')).toMatchObject({ text: 'mine' });

  await editor(page).fill('abandoned');
  await logIn(page, weak.SecretID);
  const leave = page.getByRole('navigation', { name: 'Sections' }).getByRole('link', { name: 'Key/Value' });
  await Promise.all([page.waitForEvent('dialog').then((dialog) => dialog.accept()), leave.click()]);
  await logIn(page, rootToken);
  await link(page, 'second').click();
  await expect(editor(page)).toHaveText('other');
});

for (const ending of ['a switch of token', 'the deletion of the token']) {
  test(`a move that ${ending} interrupts is reported until the user dismisses that`, async ({ page }) => {
    const user = await createToken('global-management');
    const folder = `moving-${user.AccessorID}/`;
    const notice = page.getByRole('alert').filter({ hasText: 'may be incomplete' });
    await putKeys(agent, Object.fromEntries(Array.from({ length: 100 }, (_, i) => [folder + i, ''])));
    const other = await openTab(page);
    await logIn(other, user.SecretID);
    await page.goto(`${agent.url}/ui/dc1/kv/${folder}`);
    await button(page, 'Move').click();
    await page.getByLabel('Destination').fill(`moved/${folder}`);
    await button(page, 'Preview').click();
    await expect(button(page, 'Move 100 keys')).toBeVisible();
    const firstStep = new Promise<Route>((resolve) => void page.route('**/v1/txn*', resolve, { times: 1 }));
    await button(page, 'Move 100 keys').click();
    const held = await firstStep;
    const response = await held.fetch();
    await endings[ending]!({ page, other }, user.AccessorID);
    await expect(page.getByRole('dialog')).toHaveCount(0);
    await held.fulfill({ response });
    await expect(notice).toBeVisible();
    await audit(page, 'write-interrupted');
    expect(await agent.api('GET', `/v1/kv/${folder}?keys`)).toHaveLength(58);
    await button(notice, 'Dismiss').click();
    await expect(notice).toHaveCount(0);
  });
}

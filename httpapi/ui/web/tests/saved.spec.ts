import type { Page } from '@playwright/test';
import { rootToken, type Agent } from './support/agent';
import { audit, auditNarrow, expect, test } from './support/fixtures';
import { field, refused, submitTwice } from './support/forms';
import { button } from './support/kv';

// "Saved" must mean that the object does what the form shows.

const exact = (destination: string) => `/v1/connect/intentions/exact?source=web&destination=${destination}`;
const useHTTP = (agent: Agent, Name: string) =>
  agent.api('PUT', '/v1/config', { Kind: 'service-defaults', Name, Protocol: 'http' });
const permission = (page: Page, number: number) => page.getByRole('region', { name: `Permission ${number}` });

async function removeEntries(agent: Agent, name: string) {
  for (const kind of ['service-intentions', 'service-defaults']) await agent.api('DELETE', `/v1/config/${kind}/${name}`);
}

async function addDeny(page: Page, path: string) {
  await button(page, 'Add permission').click();
  await page.getByLabel('Effect').last().selectOption('deny');
  await field(page, 'Path').last().fill(path);
}

test('a new deny is saved above an allow that covers it entirely', async ({ page, open, agent }) => {
  const rule = (Action: string, PathPrefix: string, more = {}) => ({ Action, HTTP: { PathPrefix, ...more } });
  const exception = rule('allow', '/admin/health');
  const reads = rule('allow', '/', { Methods: ['GET'] });
  const [all, shadowed] = [rule('allow', '/'), rule('deny', '/stored')];
  await useHTTP(agent, 'saved-order');
  await agent.api('PUT', exact('saved-order'), { Permissions: [exception, reads, all, shadowed] });
  await open('/ui/dc1/intentions/default:web:default:saved-order');
  await addDeny(page, '/admin');
  await addDeny(page, '/');
  await expect(permission(page, 4)).toContainText(
    'Permission 3 allows all of these requests first, so this deny is never reached',
  );
  await expect(permission(page, 5)).toContainText('saving moves this deny above it');
  await expect(permission(page, 6)).toContainText('never reached');
  await audit(page, 'intention-order');
  await button(page, 'Save').click();
  await expect(page.getByText('Intention saved')).toBeVisible();
  const Permissions = [exception, reads, rule('deny', '/admin'), all, shadowed, rule('deny', '/')];
  expect(await agent.api('GET', exact('saved-order'))).toMatchObject({ Permissions });
  await removeEntries(agent, 'saved-order');
});

test('a new deny is not saved above its own exception', async ({ page, open, agent }) => {
  const allows = ['/', '/admin/health'].map((PathPrefix) => ({ Action: 'allow', HTTP: { PathPrefix } }));
  await useHTTP(agent, 'saved-exception');
  await agent.api('PUT', exact('saved-exception'), { Permissions: allows });
  await open('/ui/dc1/intentions/default:web:default:saved-exception');
  await addDeny(page, '/admin');
  await expect(permission(page, 3)).toContainText('never reached');
  await button(page, 'Save').click();
  await expect(page.getByText('Intention saved')).toBeVisible();
  const Permissions = [...allows, { Action: 'deny', HTTP: { PathPrefix: '/admin' } }];
  expect(await agent.api('GET', exact('saved-exception'))).toMatchObject({ Permissions });
  await removeEntries(agent, 'saved-exception');
});

test('a deny that would miss its requests is refused at its field', async ({ page, open, agent }) => {
  const deny = permission(page, 1);
  const path = deny.getByLabel('Path', { exact: true });
  async function expectRefusal(at: typeof path, message: string | RegExp) {
    await button(page, 'Save').click();
    await expect(at).toHaveAccessibleDescription(message);
    await expect(page.getByRole('alert')).toHaveCount(1);
  }
  await useHTTP(agent, 'saved-deny');
  await open('/ui/dc1/intentions/create?source=web&destination=saved-deny');
  await page.getByLabel('Action').selectOption('l7');
  await addDeny(page, '/admin/*');
  await expectRefusal(path, /^Permission 1: the path "\/admin\/\*" matches only that literal text: write the prefix "\/admin\/"/);
  await audit(page, 'intention-pattern');
  await deny.getByLabel('Path match').selectOption('Exact');
  await path.fill('/admin?debug=1');
  await expectRefusal(path, /write the exact path "\/admin"$/);

  await path.fill('/admin');
  await button(deny, 'Add header').click();
  await field(page, 'Header name').fill('x-env');
  await field(page, 'Header value').fill('prod ');
  await expectRefusal(field(page, 'Header value'), /^Permission 1: the value of header 1 "prod " matches no request/);
  await deny.getByLabel('Path match').selectOption('Regular expression');
  await expect(path).toHaveAccessibleDescription(/must match the whole path/);
  await audit(page, 'intention-header-value');
  await auditNarrow(page, 'intention-header-value');
  expect(await agent.api('GET', exact('saved-deny'))).toBeNull();
  await removeEntries(agent, 'saved-deny');
});

test("an intention's services are refused in the words of the form", async ({ page, open }) => {
  const source = field(page, 'Source service');
  await open('/ui/dc1/intentions/create?source=web-*&destination=saved-names');
  await refused(page, 'Save', 'Source service', /^Source service: wildcard character/);
  await audit(page, 'intention-source');
  await source.fill('  ');
  await source.press('Enter');
  await expect(source.and(page.locator(':invalid'))).toBeVisible();
  await source.fill('web');
  await field(page, 'Destination service').fill('db-*');
  await refused(page, 'Save', 'Destination service', /^Destination service: wildcard character/);
  await field(page, 'Destination service').fill('*');
  await page.getByLabel('Action').selectOption('l7');
  await refused(page, 'Save', 'Action', /^L7 permissions: cannot be specified/);
});

test('a quota says that 0 is no limit, and shows refusals at their fields', async ({ page, open }) => {
  await open('/ui/dc1/quotas?new=kv&for=saved/*');
  await field(page, 'Name').fill('saved quota');
  await field(page, 'Keys').fill('5');
  await refused(page, 'Save', 'Name', /the name must have/);
  await field(page, 'Name').fill('saved');
  await refused(page, 'Save', 'Key prefix', /not a pattern/);
  await page.getByLabel('Applies to').selectOption('token');
  await field(page, 'Writes per second').fill('0');
  await expect(field(page, 'Writes per second')).toHaveAccessibleDescription(/^0 means no limit/);
  await audit(page, 'quota-zero');
});

test('the search for tokens finds a secret, or says why it cannot', async ({ page, open, agent }) => {
  const { SecretID } = await agent.api<{ SecretID: string }>('PUT', '/v1/acl/token', { Description: 'saved-leaked' });
  await open('/ui/dc1/acls/tokens');
  await page.getByRole('searchbox').fill(` ${SecretID} `);
  await expect(page.locator('tbody tr')).toHaveText([/^saved-leaked/]);
  await open('/ui/dc1/acls/tokens', await agent.tokenWith('acl = "read"'));
  await page.getByRole('searchbox').fill(rootToken);
  await expect(page.getByRole('main')).toContainText('Secrets are not searched');
});

test('a binding rule warns of a role or policy that does not exist', async ({ page, open }) => {
  const name = field(page, 'Bind name');
  await open('/ui/dc1/acls/binding-rules/create?method=saved-none');
  await name.fill('global-management');
  await expect(name).toHaveAccessibleDescription(/^No role is named global-management/);
  await refused(page, 'Create', 'Auth method', /cannot find auth method/);
  await audit(page, 'binding-rule-warning');
  await page.getByLabel('Bind type').selectOption('policy');
  await name.fill('global-managment');
  await expect(name).toHaveAccessibleDescription(/^No policy is named/);
  for (const valid of ['global-management', 'team-${value.team}']) {
    await name.fill(valid);
    await expect(name).toHaveAccessibleDescription(/^May use mapped claims/);
  }
});

test('a prepared query warns of input that would do nothing', async ({ page, open }) => {
  await open('/ui/dc1/queries/create');
  for (const [label, text, warning] of [
    ['Name', 'pay stable', /^DNS clients expect/],
    ['Service metadata', 'version: v1', /has no =/],
    ['Further datacenters', 'dc1\ndc-typo', /^No known datacenter is named dc-typo/],
  ] as const) {
    await field(page, label).fill(text);
    await expect(field(page, label)).toHaveAccessibleDescription(warning);
  }
  await page.getByLabel('Template').check();
  await field(page, 'Service').fill('pay');
  await field(page, 'Tags').fill('${nothing}');
  await refused(page, 'Save', 'Tags', /Bad format/);
  await audit(page, 'query-warnings');
  await auditNarrow(page, 'query-warnings');
});

test("a role's identities and an auth method are refused at their fields", async ({ page, open }) => {
  page.on('dialog', (dialog) => void dialog.accept());
  await open('/ui/dc1/acls/roles/create');
  await field(page, 'Name').fill('saved-role');
  await button(page, 'Add service identity').click();
  await field(page, 'Service name').fill('Web App');
  await field(page, 'Datacenters').fill('dc-typo');
  await expect(field(page, 'Datacenters')).toHaveAccessibleDescription(/^No known datacenter/);
  await refused(page, 'Create', 'Service name', /has an invalid name/);
  await audit(page, 'role-refused');
  await open('/ui/dc1/acls/auth-methods/create');
  await field(page, 'Name').fill('saved method');
  await refused(page, 'Create', 'Name', /invalid Name/);
});

test('an intention whose response was lost is recognized as saved', async ({ page, open, agent }) => {
  await useHTTP(agent, 'saved-lost');
  await open('/ui/dc1/intentions/create?source=web&destination=saved-lost');
  await submitTwice(page, /\/v1\/config\?/, 'Save');
  await expect(page).toHaveURL(/\/intentions$/);
  await open('/ui/dc1/intentions/default:web:default:saved-lost');
  await page.getByLabel('Action').selectOption('l7');
  for (const name of ['Add header', 'Remove header']) await button(page, name).click(); // the servers drop an empty list
  await submitTwice(page, /\/v1\/config\?/, 'Save');
  await expect(page).toHaveURL(/\/intentions$/);
  await removeEntries(agent, 'saved-lost');
});

test('every other form recognizes a save whose response was lost', async ({ page, open, agent }) => {
  const role = await agent.api<{ ID: string }>('PUT', '/v1/acl/role', { Name: 'saved-lost' });
  await open(`/ui/dc1/acls/roles/${role.ID}`);
  await field(page, 'Description').fill('edited');
  await submitTwice(page, /\/v1\/acl\/role\//, 'Save');
  await expect(page.getByText('Saved role')).toBeVisible();
  await agent.api('DELETE', `/v1/acl/role/${role.ID}`);

  const query = await agent.api<{ ID: string }>('POST', '/v1/query', { Name: 'saved-lost', Service: { Service: 'db' } });
  await open(`/ui/dc1/queries/${query.ID}/edit`);
  await field(page, 'DNS TTL').fill('10s');
  await submitTwice(page, /\/v1\/query\//, 'Save');
  await expect(page.getByText('Prepared query saved')).toBeVisible();
  await agent.api('DELETE', `/v1/query/${query.ID}`);

  await open('/ui/dc1/quotas?new=kv&for=saved/');
  await field(page, 'Name').fill('saved-lost');
  await field(page, 'Keys').fill('5');
  await submitTwice(page, /\/v1\/operator\/quota\//, 'Save');
  await expect(page.getByText('Saved quota')).toBeVisible();
  await agent.api('DELETE', '/v1/operator/quota/saved-lost');

  await useHTTP(agent, 'saved-entry');
  const entry = await agent.api<object>('GET', '/v1/config/service-defaults/saved-entry');
  await open('/ui/dc1/config/service-defaults/saved-entry');
  await page.getByRole('textbox', { name: 'Config entry' }).press('Control+A');
  await page.keyboard.insertText(JSON.stringify({ ...entry, Protocol: 'grpc' }));
  await button(page, 'Review changes').click();
  await submitTwice(page, /\/v1\/config\?/, 'Save');
  await expect(page.getByText('Config entry saved')).toBeVisible();
  await removeEntries(agent, 'saved-entry');
});

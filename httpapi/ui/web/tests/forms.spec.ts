import type { Locator } from '@playwright/test';
import type { Agent } from './support/agent';
import { audit, auditNarrow, expect, test } from './support/fixtures';
import { field, refused } from './support/forms';
import { button } from './support/kv';

async function aligned(first: Locator, second: Locator) {
  const [a, b] = await Promise.all([first.boundingBox(), second.boundingBox()]);
  expect(Math.abs(a!.y - b!.y)).toBeLessThan(4);
}

test("an intention's paths and header names are trimmed, and refused at their field", async ({ page, open, agent }) => {
  await agent.api('PUT', '/v1/config', { Kind: 'service-defaults', Name: 'form-api', Protocol: 'http' });
  await agent.api('PUT', '/v1/connect/intentions/exact?source=form-other&destination=form-api', { Action: 'allow' });
  await open('/ui/dc1/intentions/create?destination=form-api');
  await page.getByLabel('Source service').fill('form-web ');
  await page.getByLabel('Action').selectOption('l7');
  await field(page, 'Path').fill('');
  await refused(page, 'Save', 'Path', /^Permission 1: the path is needed/);
  await page.getByLabel('Path match').selectOption('Regular expression');
  await field(page, 'Path').fill('*/admin');
  await refused(page, 'Save', 'Path', /^Permission 1: the path is not a valid regular expression/);
  await aligned(field(page, 'Path'), page.getByLabel('Path match'));
  await audit(page, 'intention-refused');
  await auditNarrow(page, 'intention-refused');

  await page.getByLabel('Path match').selectOption('Prefix');
  await field(page, 'Path').fill('/admin ');
  await button(page, 'Add header').click();
  await field(page, 'Header name').clear();
  await field(page, 'Header name').pressSequentially('x env ');
  await field(page, 'Header value').fill('Bearer ');
  await refused(page, 'Save', 'Header name', 'Permission 1: the name of header 1 "x env" is not a valid header name');
  await aligned(field(page, 'Header name'), field(page, 'Header value'));
  await aligned(field(page, 'Header name'), button(page, 'Remove header'));
  await audit(page, 'intention-header-refused');
  await auditNarrow(page, 'intention-header-refused');
  await field(page, 'Header name').fill(' x-env ');
  await button(page, 'Save').click();
  await expect(page.getByText('Intention saved')).toBeVisible();
  expect(await agent.api('GET', '/v1/connect/intentions/exact?source=form-web&destination=form-api')).toMatchObject({
    Permissions: [{ HTTP: { PathPrefix: '/admin', Header: [{ Name: 'x-env', Exact: 'Bearer ' }] } }],
  });
  await agent.api('DELETE', '/v1/config/service-intentions/form-api');
});

test("a policy gets the CLI's refusals and warnings below its rules", async ({ page, open, agent }) => {
  const rules = page.getByRole('textbox', { name: 'Rules' });
  const notice = page.locator('.field', { has: rules }).getByRole('alert');
  async function retype(text: string) {
    await rules.press('Control+A');
    await rules.press('Delete');
    await page.keyboard.insertText(text);
  }
  await open('/ui/dc1/acls/policies/create');
  await field(page, 'Name').fill('form-policy ');
  for (const [text, message] of [
    ['key "a" { policy = "raed" }', 'Invalid key policy: "raed" in the rule for "a": use read, list, write or deny'],
    ['key_prefix "app/*/secret" { policy = "deny" }', /^Invalid Policy: .*app\/\*\/secret/],
    ['key_prefix "app/*" { policy = "read" }', /The saved rules need review.*matches only a literal \*/],
  ] as const) {
    await retype(text);
    await button(page, 'Create').click();
    await expect(notice).toHaveText(message);
  }
  await audit(page, 'policy-warnings');
  await auditNarrow(page, 'policy-warnings');

  const { ID } = await agent.api<{ ID: string }>('GET', '/v1/acl/policy/name/form-policy');
  await agent.api('PUT', `/v1/acl/policy/${ID}`, { Name: 'form-policy', Rules: 'acl = "read"\rmesh = "read"\r' });
  await page.reload();
  await expect(rules).toContainText('mesh');
  await retype('# operators\noperator = "read"');
  await button(page, 'Save').click();
  await expect(page.getByText('Saved policy')).toBeVisible();
  expect(await agent.api('GET', `/v1/acl/policy/${ID}`)).toMatchObject({ Rules: '# operators\noperator = "read"' });
  await agent.api('DELETE', `/v1/acl/policy/${ID}`);
});

test('a prepared query is trimmed, and its page shows all of it', async ({ page, open, agent }) => {
  const taken = await agent.api<{ ID: string }>('POST', '/v1/query', { Name: 'form-taken', Service: { Service: 'db' } });
  await open('/ui/dc1/queries/create');
  await field(page, 'Name').fill('form-taken ');
  await field(page, 'Service').fill(' db ');
  await page.getByLabel('Service metadata').fill('role=primary');
  await page.getByLabel('Ignored checks').fill('disk-space');
  await refused(page, 'Save', 'Name', /^Invalid prepared query: name 'form-taken' aliases/);
  await field(page, 'Name').fill('form-query ');
  await button(page, 'Save').click();
  await expect(page.getByRole('main')).toContainText('Service metadatarole=primaryIgnored checksdisk-space');
  const ID = page.url().split('/').at(-1);
  expect(await agent.api('GET', `/v1/query/${ID}`)).toMatchObject([{ Name: 'form-query', Service: { Service: 'db' } }]);
  for (const id of [ID, taken.ID]) await agent.api('DELETE', `/v1/query/${id}`);
});

test('bad numbers, durations and tokens are refused in plain words', async ({ page, open }) => {
  await open('/ui/dc1/acls/tokens/create');
  await field(page, 'Expires after').fill('30d');
  await refused(page, 'Create', 'Expires after', /: invalid duration "30d": use a number with the unit/);
  await field(page, 'Expires after').clear();
  page.on('dialog', (dialog) => void dialog.accept());
  await open('/ui/dc1/quotas?new=kv&for=form/');
  await field(page, 'Name').fill('form-quota');
  await field(page, 'Keys').fill('1.5');
  await refused(page, 'Save', 'Keys', 'Keys must be a whole number.');
});

/** Registers a sidecar as the built-in proxy does. */
const registerBuiltinProxy = (agent: Agent, service: string, Config = {}) =>
  agent.api('PUT', '/v1/catalog/register', {
    Node: 'form-mesh',
    Address: '192.0.2.1',
    Service: {
      Kind: 'connect-proxy',
      Service: `${service}-proxy`,
      Port: 21000,
      Meta: { 'lictor-builtin-proxy': 'sidecar' },
      Proxy: { DestinationServiceName: service, Config },
    },
  });

test("a config entry gets the CLI's refusals and warnings below its editor", async ({ page, open, agent }) => {
  const notice = page.getByRole('alert');
  async function save(fields: object) {
    await page.getByRole('textbox', { name: 'Config entry' }).press('Control+A');
    await page.keyboard.insertText(JSON.stringify({ Kind: 'service-defaults', Name: 'form-warned', ...fields }));
    await button(page, 'Review changes').click();
    await button(page, 'Save').click();
    await expect(page.getByRole('dialog')).toHaveCount(0);
  }
  await registerBuiltinProxy(agent, 'form-warned');
  await open('/ui/dc1/config/create/service-defaults');
  await save({ Protocl: 'http' });
  await expect(notice).toContainText('Protocl');
  await audit(page, 'config-refused');
  await save({ Protocol: 'http', RateLimits: { InstanceLevel: { RequestsPerSecond: 5 } } });
  await expect(notice).toHaveText(/needs review.*built-in proxy of form-warned: ignoring RateLimits/);
  await audit(page, 'config-warnings');
  await auditNarrow(page, 'config-warnings');
  await agent.api('PUT', '/v1/config', { Kind: 'mesh', AllowEnablingPermissiveMutualTLS: true });
  await save({ MutualTLSMode: 'permissive' });
  await expect(notice).toHaveText(/needs reviewMutualTLSMode=permissive makes proxies accept traffic without mutual TLS/);
  await save({ Protocol: 'http' });
  await expect(page).toHaveURL(/\/config$/);
  for (const entry of ['mesh/mesh', 'service-defaults/form-warned']) await agent.api('DELETE', `/v1/config/${entry}`);
  await agent.api('PUT', '/v1/catalog/deregister', { Node: 'form-mesh' });
});

test('an intention that the built-in proxy cannot enforce gets its warning', async ({ page, open, agent }) => {
  await registerBuiltinProxy(agent, 'form-raw', { protocol: 'tcp' });
  await agent.api('PUT', '/v1/config', { Kind: 'service-defaults', Name: 'form-raw', Protocol: 'http' });
  await open('/ui/dc1/intentions/create?source=form-web&destination=form-raw');
  await page.getByLabel('Action').selectOption('l7');
  await button(page, 'Save').click();
  await expect(page.getByRole('alert')).toHaveText(/built-in proxy of form-raw: .*set the protocol to http/);
  await field(page, 'Path').fill('/v2');
  for (const name of ['Add header', 'Remove header']) await button(page, name).click(); // the servers drop an empty list
  await button(page, 'Save').click();
  await expect
    .poll(async () => JSON.stringify(await agent.api('GET', '/v1/config/service-intentions/form-raw')))
    .toContain('/v2');
  await expect(button(page, 'Save')).toBeEnabled();
  await expect(page.getByRole('alert')).toContainText('built-in proxy of form-raw');
  await audit(page, 'intention-warnings');
  await auditNarrow(page, 'intention-warnings');
  await page.getByLabel('Action').selectOption('allow');
  await button(page, 'Save').click();
  await expect(page).toHaveURL(/\/intentions$/);
  for (const kind of ['service-intentions', 'service-defaults']) await agent.api('DELETE', `/v1/config/${kind}/form-raw`);
  await agent.api('PUT', '/v1/catalog/deregister', { Node: 'form-mesh' });
});

test('a save claims no warnings if their check fails', async ({ page, open, agent }) => {
  await page.route(/[?&]warnings\b/, (route) => route.fulfill({ status: 429, body: 'rate limit exceeded' }));
  await open('/ui/dc1/intentions/create?source=form-web&destination=form-unchecked');
  await button(page, 'Save').click();
  await expect(page.getByText('Intention saved')).toHaveText('Intention saved');

  await open('/ui/dc1/config/create/service-defaults');
  await page.getByRole('textbox', { name: 'Config entry' }).press('Control+A');
  await page.keyboard.insertText(JSON.stringify({ Kind: 'service-defaults', Name: 'form-unchecked' }));
  await button(page, 'Review changes').click();
  await button(page, 'Save').click();
  await expect(page.getByText('Config entry saved')).toHaveText('Config entry saved');
  for (const kind of ['service-intentions', 'service-defaults']) await agent.api('DELETE', `/v1/config/${kind}/form-unchecked`);
});

import type { Page } from '@playwright/test';
import { audit, auditNarrow, expect, test } from './support/fixtures';
import { button } from './support/kv';

const field = (page: Page, label: string) => page.getByLabel(label, { exact: true });

/** Submits a form, and expects one error, which is at the field. */
async function refused(page: Page, submit: string, label: string, message: string | RegExp) {
  await button(page, submit).click();
  await expect(field(page, label)).toHaveAccessibleDescription(message);
  await expect(page.getByRole('alert')).toHaveCount(1);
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
  await audit(page, 'intention-refused');
  await auditNarrow(page, 'intention-refused');

  await page.getByLabel('Path match').selectOption('Prefix');
  await field(page, 'Path').fill('/admin ');
  await button(page, 'Add header').click();
  await field(page, 'Header name').clear();
  await field(page, 'Header name').pressSequentially('x env ');
  await field(page, 'Header value').fill('Bearer ');
  await refused(page, 'Save', 'Header name', 'Permission 1: the name of header 1 "x env" is not a valid header name');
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

test('the review of a config entry warns of permissive mode', async ({ page, open }) => {
  await open('/ui/dc1/config/create/service-defaults');
  const entry = { Kind: 'service-defaults', Name: 'form-permissive', MutualTLSMode: 'permissive' };
  await page.getByRole('textbox', { name: 'Config entry' }).fill(JSON.stringify(entry));
  await button(page, 'Review changes').click();
  await expect(page.getByRole('dialog')).toContainText('without mutual TLS');
});

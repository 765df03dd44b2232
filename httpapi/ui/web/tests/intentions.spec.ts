import { audit, expect, markup, test } from './support/fixtures';

test('create, check, edit and delete an intention', async ({ page, open, agent }) => {
  const exact = '/v1/connect/intentions/exact?source=mesh-web&destination=mesh-api';
  const other = { Name: '*', Action: 'deny' };
  await agent.api('PUT', '/v1/config', { Kind: 'service-intentions', Name: 'mesh-api', Sources: [other], Meta: { team: 'a' } });
  await open('/ui/dc1/intentions/create?destination=mesh-api');
  await page.getByLabel('Source service').fill('mesh-web');
  await page.getByLabel('Description').fill(markup);
  const save = page.getByRole('button', { name: 'Save' });
  const dialog = page.getByRole('dialog');
  await save.click();
  await expect(page.getByRole('row', { name: 'mesh-web' })).toContainText(markup);
  await expect(page.getByText('Default when no intention matches')).toContainText('Deny');
  await audit(page, 'intentions');

  await page.getByRole('button', { name: 'Check a connection' }).click();
  await page.getByLabel('Destination service').fill('mesh-api');
  for (const [source, verdict] of [
    ['mesh-other', 'Denied'],
    ['mesh-web', 'Allowed'],
  ] as const) {
    await page.getByLabel('Source service').fill(source);
    await dialog.getByRole('button', { name: 'Check' }).click();
    await expect(dialog).toContainText(verdict);
  }
  await audit(page, 'intention-check');
  await dialog.getByRole('link').click();
  await expect(page.getByRole('heading', { name: 'mesh-web → mesh-api' })).toBeVisible();

  await page.getByLabel('Action').selectOption('l7');
  await page.getByLabel('Path', { exact: true }).fill('/orders');
  await page.getByLabel('Path match').selectOption('Exact');
  await page.getByLabel('POST').check();
  await page.getByRole('button', { name: 'Add header' }).click();
  await page.getByLabel('Header name').fill('x-debug');
  await page.getByLabel('Condition').selectOption('Present');
  await page.getByRole('button', { name: 'Add permission' }).click();
  await page.getByRole('button', { name: 'Move up' }).last().click();
  await save.click();
  await expect(page.getByRole('alert')).toContainText('protocol');
  await audit(page, 'intention-l7');
  await page.setViewportSize({ width: 390, height: 800 });
  await page.emulateMedia({ colorScheme: 'dark' });
  await audit(page, 'intention-narrow');
  await agent.api('PUT', '/v1/config', { Kind: 'service-defaults', Name: 'mesh-api', Protocol: 'http' });
  await agent.api('PUT', exact, { Action: 'deny' });
  await save.click();
  await dialog.getByRole('button', { name: 'Overwrite' }).click();
  await expect(page.getByRole('row', { name: 'mesh-web' })).toContainText('2 L7 permissions');
  const HTTP = { PathExact: '/orders', Methods: ['POST'], Header: [{ Name: 'x-debug', Present: true }] };
  expect(await agent.api('GET', '/v1/config/service-intentions/mesh-api')).toMatchObject({
    Meta: { team: 'a' },
    Sources: [{ Permissions: [{ HTTP: { PathPrefix: '/' } }, { HTTP }] }, other],
  });

  await open('/ui/dc1/intentions/default:default:mesh-web:default:default:mesh-api');
  await page.getByRole('button', { name: 'Delete' }).click();
  await dialog.getByRole('button', { name: 'Delete' }).click();
  await expect(page.getByText('Intention deleted')).toBeVisible();
  expect(await agent.api('GET', exact)).toBeNull();
});

test('a restricted token edits a legacy intention, which keeps its ID', async ({ page, open, agent }) => {
  await open(
    '/ui/dc1/intentions?search=mesh-legacy',
    await agent.tokenWith('service "mesh-db" { policy = "read" intentions = "write" }'),
  );
  const intention = {
    SourceName: 'mesh-legacy',
    DestinationName: 'mesh-db',
    SourceType: 'consul',
    Action: 'allow',
    Meta: { a: 'b' },
  };
  await agent.api('POST', '/v1/connect/intentions', { ...intention, SourceName: 'mesh-unlisted' });
  const { ID } = await agent.api<{ ID: string }>('POST', '/v1/connect/intentions', intention);
  await expect(page.getByRole('table').getByRole('link')).toHaveText(['mesh-legacy']);
  await page.getByRole('link', { name: 'mesh-legacy' }).click();
  await page.getByLabel('Action').selectOption('Deny all connections');
  await page.getByRole('button', { name: 'Save' }).click();
  await page.getByRole('link', { name: 'Create intention' }).click();
  await page.getByLabel('Source service').fill('mesh-legacy');
  await page.getByLabel('Destination service').fill('mesh-db');
  await page.getByRole('button', { name: 'Save' }).click();
  await expect(page.getByRole('alert')).toContainText('already exists');
  await page.getByLabel('Source service').fill('mesh-added');
  await page.getByRole('button', { name: 'Save' }).click();
  await expect(page.getByRole('link', { name: 'mesh-added' })).toBeVisible();
  expect(await agent.api('GET', `/v1/connect/intentions/${ID}`)).toMatchObject({ ...intention, Action: 'deny' });
});

test('a save does not replace an intention that was created at the same time', async ({ page, open, agent }) => {
  const exact = '/v1/connect/intentions/exact?source=race-web&destination=race-db';
  await open('/ui/dc1/intentions/create?destination=race-db');
  await page.getByLabel('Source service').fill('race-web');
  await page.getByLabel('Action').selectOption('allow');
  await page.route('**/v1/config/service-intentions/race-db?*', async (route) => {
    const response = await route.fetch();
    await agent.api('PUT', exact, { Action: 'deny' });
    await route.fulfill({ response });
  });
  await page.getByRole('button', { name: 'Save' }).click();
  await expect(page.getByRole('alert')).toContainText('changed at the same time');
  expect(await agent.api('GET', exact)).toMatchObject({ Action: 'deny' });
  await agent.api('DELETE', exact);
});

test('edit an intention whose source has a slash in its name', async ({ page, open, agent }) => {
  const path = '/v1/config/service-intentions/slash-db';
  const Sources = [{ Name: 'team/web', Action: 'allow' }];
  await agent.api('PUT', '/v1/config', { Kind: 'service-intentions', Name: 'slash-db', Sources });
  await open('/ui/dc1/intentions/default:default:team%2Fweb:default:default:slash-db');
  await page.getByLabel('Action').selectOption('deny');
  await page.getByRole('button', { name: 'Save' }).click();
  await expect(page.getByText('Intention saved')).toBeVisible();
  expect(await agent.api('GET', path)).toMatchObject({ Sources: [{ Name: 'team/web', Action: 'deny' }] });
  await agent.api('DELETE', path);
});

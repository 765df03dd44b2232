import { audit, expect, markup, test } from './support/fixtures';

test('create, execute and delete a query template', async ({ page, open, agent }) => {
  await agent.api('PUT', '/v1/agent/service/register', { Name: 'query-db', Port: 5432, Tags: [markup], Meta: { role: 'a=b' } });
  await expect.poll(() => agent.api('GET', '/v1/catalog/service/query-db')).toHaveLength(1);
  await open('/ui/dc1/queries/create');
  await page.getByLabel('Name', { exact: true }).fill('geo-');
  await page.getByLabel('Template').check();
  await page.getByLabel('Service', { exact: true }).fill('${name.suffix}');
  await page.getByLabel('Tags', { exact: true }).fill(`${markup}\n!old`);
  await page.getByLabel('Service metadata').fill('role=a=b');
  await page.getByLabel('Nearest datacenters').fill('2');
  await audit(page, 'query-form');
  await page.getByRole('button', { name: 'Save' }).click();
  await page.getByLabel('Name to look up').fill('geo-query-db');
  await page.getByRole('button', { name: 'Execute' }).click();
  await expect(page.getByRole('row', { name: '127.0.0.1:5432' })).toContainText(markup);
  await audit(page, 'query');
  const path = `/v1/query/${page.url().split('/').at(-1)}`;
  expect(await agent.api('GET', path)).toMatchObject([
    { Service: { Tags: [markup, '!old'], ServiceMeta: { role: 'a=b' }, Failover: { NearestN: 2 } } },
  ]);

  await page.getByLabel('Breadcrumb').getByRole('link').click();
  await page.getByLabel('Search prepared queries').fill('geo-');
  await audit(page, 'queries');
  await page.getByRole('link', { name: 'geo-' }).click();
  await page.getByRole('button', { name: 'Delete' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click();
  await expect(page.getByText('Prepared query deleted')).toBeVisible();
  expect(await agent.api('GET', path)).toBeNull();
  await agent.api('PUT', '/v1/agent/service/deregister/query-db');
});

test("editing preserves a query's token unless the user replaces it", async ({ page, open, agent }) => {
  const Token = await agent.tokenWith('query "captured" { policy = "write" }');
  const query = { Name: 'captured', Service: { Service: 'query-none', Failover: { Targets: [{ Datacenter: 'dc9' }] } } };
  const { ID } = await agent.api<{ ID: string }>('POST', '/v1/query', query);
  const save = page.getByRole('button', { name: 'Save' });
  await open(`/ui/dc1/queries/${ID}/edit`);
  await page.getByLabel('DNS TTL').fill('10s');
  await agent.api('PUT', `/v1/query/${ID}`, { ...query, Token });
  await save.click();
  await page.getByRole('button', { name: 'Overwrite' }).click();
  await expect(page.getByText('No instances match')).toBeVisible();
  expect(await agent.api('GET', `/v1/query/${ID}`)).toMatchObject([{ ...query, Token, DNS: { TTL: '10s' } }]);

  await open(`/ui/dc1/queries/${ID}/edit`, Token);
  await expect(page.getByText('The stored token is hidden')).toBeVisible();
  await expect(save).toBeDisabled();
  await page.getByLabel('Run with').selectOption('caller');
  await save.click();
  await expect(page.getByText('Prepared query saved')).toBeVisible();
  expect(await agent.api('GET', `/v1/query/${ID}`)).toMatchObject([{ Token: '' }]);
});

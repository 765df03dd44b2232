import { rootToken } from './support/agent';
import { audit, expect, test } from './support/fixtures';
import { button, editor, link, putKeys } from './support/kv';

const readAll = `
  ${['key', 'node', 'query', 'session'].map((resource) => `${resource}_prefix "" { policy = "read" }`).join('\n')}
  service_prefix "" { policy = "read", intentions = "read" }
  operator = "read"
  acl = "read"`;

test('a token that can only read is offered no writes', async ({ page, open, agent }) => {
  test.slow();
  await agent.api('PUT', '/v1/kv-history/settings/perm/', {});
  for (const value of ['old', 'new']) await putKeys(agent, { 'perm/key': value });
  await agent.api('PUT', '/v1/catalog/register', { Node: 'perm-1', Address: '192.0.2.1', Service: { Service: 'perm' } });
  await agent.api('PUT', '/v1/session/create', { Node: 'perm-1', NodeChecks: [] });
  await agent.api('PUT', '/v1/config', { Kind: 'service-intentions', Name: 'perm', Sources: [{ Name: 'web', Action: 'allow' }] });
  const query = await agent.api<{ ID: string }>('POST', '/v1/query', { Name: 'perm', Service: { Service: 'perm' } });
  const reader = await agent.tokenWith(readAll);
  const name =
    /^(New |Create|Import|Copy$|Move|Delete|Upload|Review|Save|Edit|Roll back|Purge|Add prefix|Disable|Enable|Drain|Invalidate|Generate|Establish)/;
  const main = page.getByRole('main');
  const writes = main.getByRole('button', { name }).or(main.getByRole('link', { name }));
  for (const [path, count] of Object.entries({
    'kv/perm/': 7,
    'kv/perm/?history': 10,
    'kv/perm/key/edit': 5,
    'kv/perm/key/edit?history': 5,
    'nodes/perm-1/lock-sessions': 2,
    'services/perm/instances/perm-1/perm': 1,
    'services/perm/routing': 1,
    intentions: 1,
    'intentions/default:default:web:default:default:perm': 2,
    config: 1,
    'config/service-intentions/perm': 2,
    queries: 1,
    [`queries/${query.ID}`]: 2,
    quotas: 1,
    'acls/roles': 1,
  })) {
    await open(`/ui/dc1/${path}`, rootToken);
    await expect(writes, path).toHaveCount(count);
    const checked = page.waitForResponse('**/v1/internal/acl/authorize');
    await open(page.url(), reader);
    await checked;
    await expect(page.locator('[aria-busy=true]')).toHaveCount(0);
    await expect(writes, path).toHaveCount(0);
  }
  await open('/ui/dc1/kv/perm/key/edit', reader);
  await expect(main).toContainText('lacks the key:write permission');
  await editor(page).pressSequentially('x');
  await expect(editor(page)).toHaveText('new');
  await audit(page, 'kv-read-only');
  await agent.api('DELETE', '/v1/kv-history/settings/perm/');
  await agent.api('DELETE', `/v1/query/${query.ID}`);
  await agent.api('DELETE', '/v1/config/service-intentions/perm');
});

test('a token with narrow write access keeps its actions', async ({ page, open, agent }) => {
  const many = Array.from({ length: 70 }, (_, i): [string, string] => [`narrow/a${i}`, '']); // more than one batch of checks
  await putKeys(agent, { ...Object.fromEntries(many), 'narrow/z-mine': '', 'narrow/team/key': '' });
  const rules = `key_prefix "narrow/" { policy = "read" }
    key "narrow/z-mine" { policy = "write" }
    key_prefix "narrow/team/" { policy = "write" }
    service "narrow" { policy = "write", intentions = "write" }`;
  await open('/ui/dc1/kv/narrow/', await agent.tokenWith(rules));
  await expect(button(page, 'Delete narrow/z-mine')).toBeVisible();
  await expect(button(page, 'Delete narrow/team/')).toBeVisible();
  await expect(page.getByRole('button', { name: /^Delete/ })).toHaveCount(2);
  await expect(link(page, 'New key')).toBeVisible();
  await page.getByRole('link', { name: 'Intentions' }).click();
  await expect(link(page, 'Create intention')).toBeVisible();
  await page.getByRole('link', { name: 'Config entries' }).click();
  await link(page, 'Create entry').click();
  await expect(page.getByRole('link', { name: /^service-router/ })).toBeVisible();
  await expect(page.getByRole('link', { name: /^proxy-defaults/ })).toHaveCount(0);
});

import type { Page } from '@playwright/test';
import { Agent } from './support/agent';
import { audit, auditNarrow, expect, markup, test } from './support/fixtures';

const problems = (page: Page) => page.getByRole('region', { name: 'Problems on' });

const problem = (Code: string, fields: object = {}) => ({
  Code,
  Summary: `Summary of ${Code}`,
  Error: `error of ${Code}`,
  Advice: `Advice for ${Code}.`,
  Since: '2026-01-02T03:04:05Z',
  Last: '2026-01-02T03:05:05Z',
  Count: 12,
  Persistent: true,
  ...fields,
});

test('root causes come first, text stays text, and the list goes with its cause', async ({ page, open }) => {
  let json = [
    problem('first', { Subject: `subject ${markup}`, Error: `error ${markup} ${'x'.repeat(200)}` }),
    problem('effect', { CausedBy: 'first' }),
    problem('second', { Count: 1, Persistent: false }),
  ];
  await page.route('**/v1/agent/problems*', (route) => route.fulfill({ json }));
  await open('/ui/dc1/overview');
  await expect(problems(page)).toContainText(
    /client-1.*Advice for first.*12 times.*Advice for second.*once.*1 resulting problem/,
  );
  await expect(problems(page)).toContainText(`subject ${markup}`);
  await expect(problems(page)).toContainText(`error ${markup}`);
  await expect(page.getByText('error of effect')).toBeHidden();
  await page.getByText('1 resulting problem').click();
  await expect(page.getByText('error of effect')).toBeVisible();
  await audit(page, 'problems');
  await auditNarrow(page, 'problems');
  json = [];
  await expect(problems(page)).toHaveCount(0);
});

test('a token without agent:read sees neither problems nor an error', async ({ page, open, agent }) => {
  const response = page.waitForResponse('**/v1/agent/problems*');
  await open('/ui/dc1/overview', await agent.tokenWith('operator = "read"'));
  expect((await response).status()).toBe(403);
  await expect(page.getByRole('table', { name: 'Servers' })).toContainText('server-1');
  await expect(problems(page)).toHaveCount(0);
  await expect(page.getByRole('alert')).toHaveCount(0);
});

for (const [role, config] of [
  ['client', {}],
  ['server', { server: true, bootstrap_expect: 3 }],
] as const) {
  test(`a ${role} with the wrong gossip key shows its error above the outage banner`, async ({ page, open }) => {
    // The shared cluster would list the refused peer during later tests.
    const target = await Agent.start(`no-key-${role}`);
    const outsider = await Agent.start(`wrong-key-${role}`, {
      ...config,
      retry_join: [target.lan],
      encrypt: Buffer.alloc(32, 1).toString('base64'),
      acl: { enabled: true, default_policy: 'deny', tokens: { agent_recovery: 'recovery' } },
    });
    try {
      await open(`${outsider.url}/ui/dc1/overview`, 'recovery');
      await expect(problems(page)).toContainText('join_failed');
      await expect(page.getByRole('alert')).toContainText(/unreachable|no leader/);
      await expect(page.getByRole('main')).toContainText(new RegExp(`^Problems on wrong-key-${role}Cannot join`));
      await audit(page, `problems-${role}`);
    } finally {
      await Promise.all([outsider.stop(), target.stop()]);
    }
  });
}

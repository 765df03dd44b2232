import type { Locator, Page, Request } from '@playwright/test';
import { Agent, rootToken } from './support/agent';
import { audit, auditNarrow, expect, markup, test } from './support/fixtures';

const problems = (page: Page) => page.getByRole('region', { name: 'Problems on' });

const banner = (page: Page) => page.locator('.outage');
const problemsLink = (page: Page) => page.getByRole('main').getByRole('link', { name: /needs? action/ });
const overviewLink = (page: Page) => page.getByRole('navigation', { name: 'Sections' }).getByRole('link', { name: 'Overview' });

/** --critical in the light theme. */
const red = 'rgb(176, 30, 40)';

/** Returns the texts of the red elements in `parent`. */
const redTexts = (parent: Locator) =>
  parent
    .locator('*')
    .evaluateAll((all, red) => all.filter((e) => getComputedStyle(e).color === red).map((e) => e.textContent), red);

const problem = (Code: string, fields: object = {}) => ({
  Code,
  Summary: `Summary of ${Code}`,
  Error: `error of ${Code}`,
  Advice: `Advice for ${Code}.`,
  Since: '2026-01-02T03:04:05Z',
  Last: '2026-01-02T03:05:05Z',
  Count: 12,
  Persistent: true,
  NeedsAction: true,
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

test('each code appears once with one error on each line, and only titles that need action are red', async ({ page, open }) => {
  const json = [
    problem('recent', { Persistent: false }),
    problem('shared', { Subject: 'one', Persistent: false }),
    problem('shared', { Subject: 'odd', Advice: 'Special advice.' }),
    problem('shared', { Subject: 'two', Error: '2 errors occurred: * first * second 1 error occurred: * third' }),
    problem('effect', { CausedBy: 'shared' }),
    problem('harmless', { NeedsAction: false, Error: 'a * b' }),
  ];
  await page.route('**/v1/agent/problems*', (route) => route.fulfill({ json }));
  await open('/ui/dc1/overview');
  await expect(problems(page).getByRole('listitem')).toHaveText([
    'error of recent',
    'one: error of shared',
    'two: first',
    'two: second',
    'two: third',
    'odd: error of shared',
    'a * b',
  ]);
  await expect(page.getByText('Advice for shared')).toHaveCount(1);
  await expect(problems(page)).toContainText('shared, needs action, 36 times');
  await expect(problems(page)).toContainText('thirdAdvice for shared.odd: error of sharedSpecial advice.');
  expect(await redTexts(problems(page))).toEqual(['Summary of shared']);
  await expect(overviewLink(page)).toHaveText('Overview1');
});

test('every page leads to the panel while a problem needs action', async ({ page, open }) => {
  const others = [
    problem('harmless', { NeedsAction: false }),
    problem('recent', { Persistent: false }),
    problem('effect', { CausedBy: 'recent' }),
  ];
  let json = [problem('first'), problem('second'), ...others];
  await page.route('**/v1/agent/problems*', (route) => route.fulfill({ json }));
  await page.setViewportSize({ width: 375, height: 667 });
  for (const path of ['', 'dc1/kv', 'dc1/nothing', 'unknown/nodes']) {
    await open(`/ui/${path}`);
    await expect(problemsLink(page)).toHaveText('2 problems on client-1 need action');
    await expect(problemsLink(page)).toBeInViewport();
    await problemsLink(page).click();
    await expect(problems(page).getByText('Summary of first')).toBeInViewport();
    await expect(problemsLink(page)).toHaveCount(0);
  }
  await page.setViewportSize({ width: 1280, height: 800 });
  await open('/ui/dc1/nodes');
  await expect(overviewLink(page)).toHaveText('Overview2');
  await audit(page, 'problems-link');
  await auditNarrow(page, 'problems-link');
  json = others;
  await expect(problemsLink(page)).toHaveCount(0);
  await expect(overviewLink(page)).toHaveText('Overview');
});

test('a lost quorum is red and precedes the problems, also on a phone', async ({ page, open }) => {
  const config = { server: true, bootstrap_expect: 2, performance: { raft_multiplier: 2 } };
  const first = await Agent.start('quorum-1', config);
  const second = await Agent.start('quorum-2', { ...config, retry_join: [first.lan] });
  try {
    await first.waitForNodes(2);
    await second.stop();
    await page.setViewportSize({ width: 375, height: 667 });
    await open(`${first.url}/ui/`);
    await expect(banner(page)).toContainText('Datacenter dc1 has no leader');
    await banner(page)
      .getByRole('link', { name: /needs? action/ })
      .click({ timeout: 75_000 });
    await expect(problems(page)).toContainText('needs action');
    await expect(page.getByRole('main')).toContainText(/^Datacenter dc1 has no leader/);
    await expect(banner(page)).toHaveCSS('color', red);
    await expect(banner(page)).toBeInViewport({ ratio: 1 });
  } finally {
    await Promise.all([first.stop(), second.stop()]);
  }
});

test('after two of three servers are killed, the missing leader comes first and no advice discards data', async ({
  page,
  open,
}) => {
  const config = { server: true, bootstrap_expect: 3, performance: { raft_multiplier: 2 } };
  const first = await Agent.start('killed-1', config);
  const second = await Agent.start('killed-2', { ...config, retry_join: [first.lan] });
  const survivor = await Agent.start('survivor', { ...config, retry_join: [first.lan, second.lan] });
  try {
    await survivor.waitForNodes(3);
    await Promise.all([first.stop(), second.stop()]);
    await open(`${survivor.url}/ui/dc1/overview`);
    await expect(problems(page)).toContainText('join_incomplete', { timeout: 90_000 });
    await expect(problems(page)).toContainText('no_leader');
    await expect(problems(page).locator('strong').first()).toHaveText('The cluster has no leader');
    await expect(problems(page)).not.toContainText('empty data directory');
    await audit(page, 'problems-quorum');
    await auditNarrow(page, 'problems-quorum');
  } finally {
    await Promise.all([first, second, survivor].map((agent) => agent.stop()));
  }
});

test('after a 403, the page shows no error and stops asking until the token changes', async ({ page, open, agent }) => {
  const statuses: number[] = [];
  page.on('response', (response) => response.url().includes('/v1/agent/problems') && statuses.push(response.status()));
  await open('/ui/dc1/overview', await agent.tokenWith('operator = "read"'));
  await expect(page.getByRole('table', { name: 'Servers' })).toContainText('server-1');
  await expect(problems(page)).toHaveCount(0);
  await expect(page.getByRole('alert')).toHaveCount(0);
  await page.getByRole('navigation', { name: 'Sections' }).getByRole('link', { name: 'Nodes' }).click();
  await page.evaluate(() => document.dispatchEvent(new Event('visibilitychange')));
  // The leader is polled as often as the problems.
  for (let polls = 0; polls < 3; polls++) await page.waitForResponse('**/v1/status/leader');
  expect(statuses).toEqual([403]);

  const account = page.getByRole('region', { name: 'Account' });
  await account.getByRole('button', { name: 'Log out' }).click();
  await expect.poll(() => statuses).toEqual([403, 403]);
  await account.getByRole('button', { name: 'Log in' }).click();
  await page.getByLabel('ACL token').fill(rootToken);
  await page.keyboard.press('Enter');
  await expect.poll(() => statuses.slice(0, 4)).toEqual([403, 403, 200, 200]);
});

/** Returns a function that reports the largest number of requests for the servers that were pending at once. */
function countPendingReads(page: Page) {
  const pending = new Set<Request>();
  let most = 0;
  page.on('request', (request) => {
    if (/\/v1\/(?!agent\/)/.test(request.url())) most = Math.max(most, pending.add(request).size);
  });
  page.on('response', (response) => pending.delete(response.request()));
  page.on('requestfailed', (request) => pending.delete(request));
  return () => most;
}

for (const [role, config] of [
  ['client', {}],
  ['server', { server: true, bootstrap_expect: 3 }],
] as const) {
  test(`a ${role} with the wrong gossip key shows its error below the outage banner`, async ({ page, open }) => {
    // The shared cluster would list the refused peer during later tests.
    const target = await Agent.start(`no-key-${role}`);
    const outsider = await Agent.start(`wrong-key-${role}`, {
      ...config,
      retry_join: [target.lan],
      encrypt: Buffer.alloc(32, 1).toString('base64'),
      acl: { enabled: true, default_policy: 'deny', tokens: { agent_recovery: 'recovery' } },
    });
    const mostPending = countPendingReads(page);
    try {
      await open(`${outsider.url}/ui/dc1/overview`, 'recovery');
      await expect(problems(page)).toContainText('join_failed');
      await expect(page.getByRole('alert')).toContainText(/unreachable|no leader/);
      await expect(banner(page)).toHaveCSS('color', red);
      await expect(page.getByRole('main')).toContainText(new RegExp(`find the cause.Problems on wrong-key-${role}Cannot join`));
      await expect(problems(page)).not.toContainText('occurred');
      await audit(page, `problems-${role}`);
      expect(await page.getByRole('main').textContent(), 'what needs no server').toMatch(/Heap on wrong-key-[a-z]+\d/);
      if (role === 'client') expect(mostPending(), 'one of six connections stays free for the problems').toBeLessThan(6);
    } finally {
      await Promise.all([outsider.stop(), target.stop()]);
    }
  });
}

import { audit, auditNarrow, expect, markup, test } from './support/fixtures';
import { button, confirm, listKeys, putKeys, stored } from './support/kv';

test('roll back a deleted folder in batches, and rerun after a conflict', async ({ page, open, agent }) => {
  const dialog = page.getByRole('dialog');
  await agent.api('PUT', '/v1/kv-history/settings/undo/', {});
  for (let batch = 0; batch < 11; batch++)
    await putKeys(agent, Object.fromEntries(Array.from({ length: 100 }, (_, i) => [`undo/bulk/${batch}-${i}`, 'v'])));
  await putKeys(agent, { 'undo/a': 'good' });
  const index = String((await stored(agent, 'undo/a'))?.ModifyIndex);
  await agent.api('DELETE', '/v1/kv/undo/bulk/?recurse');
  await putKeys(agent, { 'undo/a': 'bad', 'undo/added': '' });

  await open('/ui/dc1/kv/undo/');
  await button(page, 'Roll back this folder').click();
  await page.getByLabel('Time or index').fill('2025-02-30 10:00');
  await button(dialog, 'Preview').click();
  await expect(dialog.getByRole('alert')).toContainText('Enter a time');
  await page.getByLabel('Time or index').fill(index);
  await button(dialog, 'Preview').click();
  await expect(dialog).toContainText(/restore1,100.*revert1.*delete1/);
  await expect(dialog.getByRole('table', { name: 'Plan' }).locator('tbody tr')).toHaveCount(100);
  await page.getByLabel('Change note').fill('undo the import');
  await audit(page, 'kv-undo-plan');
  await putKeys(agent, { 'undo/a': 'worse' });
  await button(dialog, 'Roll back 1,102 keys').click();
  await expect(dialog.getByRole('status')).toHaveText('Rolled back 1,101 of 1,102 keys');
  await expect(dialog.getByRole('table', { name: 'Conflicts' }).getByRole('cell')).toHaveText(['undo/a']);
  await audit(page, 'kv-undo-conflicts');
  await button(dialog, 'Preview again').click();
  await button(dialog, 'Roll back 1 key').click();
  await confirm(page, 'Close');
  expect(await stored(agent, 'undo/a')).toMatchObject({ text: 'good' });
  expect(await listKeys(agent, 'undo/')).toHaveLength(1101);
  expect(await agent.api('GET', '/v1/kv-list/undo/bulk/0-0')).toMatchObject([{ Note: 'undo the import' }]);
  await agent.api('DELETE', '/v1/kv-history/settings/undo/');
  await agent.api('DELETE', '/v1/kv/undo/?recurse');
});

test('evictions show in the settings and in a plan to a time', async ({ page, open, agent }) => {
  await agent.api('PUT', '/v1/kv-history/settings/evict/', { MaxBytes: 4096 });
  await putKeys(agent, { 'evict/key': 'first' });
  const time = new Date().toISOString();
  for (let i = 0; i < 8; i++) await putKeys(agent, { 'evict/key': String(i).repeat(1000) });
  await open('/ui/dc1/kv/evict/?history');
  await expect(page.getByText(/size limit for evict\/ has evicted \d+ revision/)).toBeVisible();
  await expect(page.getByRole('table', { name: 'Prefixes' })).toContainText('of 4.0 KiB');
  await audit(page, 'kv-history-evicted');
  await button(page, 'Roll back this folder').click();
  await page.getByLabel('Time or index').fill(time);
  await button(page, 'Preview').click();
  await expect(page.getByRole('table', { name: 'Keys without enough history' })).toContainText('evict/key');
  await expect(page.getByRole('dialog')).toContainText('The history does not reach back that far');
  await agent.api('DELETE', '/v1/kv-history/settings/evict/');
});

test('a rollback leaves locked keys alone, shows diffs and reports what still differs', async ({ page, open, agent }) => {
  const dialog = page.getByRole('dialog');
  await agent.api('PUT', '/v1/kv-history/settings/live/', {});
  await putKeys(agent, { 'live/a': 'good', 'live/b': 'good' });
  const index = String((await stored(agent, 'live/b'))?.ModifyIndex);
  const { ID } = await agent.api<{ ID: string }>('PUT', '/v1/session/create', {});
  await agent.api('PUT', `/v1/kv/live/leader?acquire=${ID}`, 'db-2');
  await putKeys(agent, { 'live/a': markup });

  await open('/ui/dc1/kv/live/');
  await page.route('**/v1/kv-history/plan/**', (route) => route.fulfill({ status: 429, body: 'rate limit exceeded' }), {
    times: 1,
  });
  await button(page, 'Roll back this folder').click();
  await page.getByLabel('Time or index').fill(index);
  await button(dialog, 'Preview').click();
  await expect(dialog.getByRole('table', { name: 'Keys of live processes' })).toContainText('live/leaderLocked');
  await expect(dialog.getByRole('deletion')).toHaveText(markup);
  await expect(dialog.getByRole('insertion')).toHaveText('good');
  await audit(page, 'kv-undo-live');
  await putKeys(agent, { 'live/b': 'bad' });
  await button(dialog, 'Roll back 1 key').click();
  await expect(dialog.getByRole('table', { name: 'Keys that still differ' }).getByRole('cell')).toHaveText(['live/b']);
  await button(dialog, 'Preview again').click();
  await button(dialog, 'Roll back 1 key').click();
  await expect(dialog).toContainText('equals the target, apart from the keys of live processes');
  expect(await stored(agent, 'live/leader')).toMatchObject({ text: 'db-2', Session: ID });

  await button(dialog, 'Preview again').click();
  await button(dialog, 'Back').click();
  await page.getByLabel('Include keys of live processes').check();
  await button(dialog, 'Preview').click();
  await expect(dialog).toContainText(/This deletes 1 locked key.*This plan only deletes keys/);
  await button(dialog, 'Roll back 1 key').click();
  await expect(dialog).toContainText('The folder now equals the target.');
  expect(await listKeys(agent, 'live/')).toEqual(['live/a', 'live/b']);
  await agent.api('PUT', `/v1/session/destroy/${ID}`);
  await agent.api('DELETE', '/v1/kv-history/settings/live/');
  await agent.api('DELETE', '/v1/kv/live/?recurse');
});

test('a rollback warns of keys whose TTL was not recorded', async ({ page, open, agent }) => {
  const dialog = page.getByRole('dialog');
  await agent.api('PUT', '/v1/kv-history/settings/old/', {});
  await putKeys(agent, { 'old/a': 'good', 'old/b': 'good' });
  const index = String((await stored(agent, 'old/b'))?.ModifyIndex);
  await agent.api('DELETE', '/v1/kv/old/a');
  const plan = await agent.api<object>('GET', `/v1/kv-history/plan/old/?live=skip&to=${index}`);
  await page.route('**/v1/kv-history/plan/**', (route) => route.fulfill({ json: { ...plan, UnknownTTL: ['old/a'] } }));
  await open('/ui/dc1/kv/old/');
  await button(page, 'Roll back this folder').click();
  await page.getByLabel('Time or index').fill(index);
  await button(dialog, 'Preview').click();
  await expect(dialog).toContainText('did not record whether 1 key had a TTL');
  await expect(dialog.getByRole('table', { name: 'Keys that may have had a TTL' })).toContainText('old/a');
  await agent.api('DELETE', '/v1/kv-history/settings/old/');
  await agent.api('DELETE', '/v1/kv/old/?recurse');
});

test("one action undoes a folder's deletion, and nothing else", async ({ page, open, agent }) => {
  const dialog = page.getByRole('dialog');
  await agent.api('PUT', '/v1/kv-history/settings/oops/', {});
  await putKeys(agent, {
    'oops/app/': '',
    'oops/app/a': 'a',
    'oops/app/db/b': 'b',
    'oops/app/again': 'old',
    'oops/app/obsolete': '',
  });
  await agent.api('DELETE', '/v1/kv/oops/app/?recurse');
  await open('/ui/dc1/kv/oops/?history');
  const time = await page.getByRole('row', { name: 'oops/app/db/b' }).getByRole('cell').nth(2).innerText();
  await audit(page, 'kv-deleted');
  await auditNarrow(page, 'kv-deleted');
  await page.setViewportSize({ width: 375, height: 800 });
  const name = page.getByRole('link', { name: 'oops/app/obsolete' });
  expect(await name.evaluate((link) => link.getClientRects().length), 'lines of the name').toBe(1);
  await page.setViewportSize({ width: 1280, height: 800 });

  await button(page, 'Roll back this folder').click();
  for (const [input, result] of [
    [time, /Roll back to/],
    ['2020-01-01 00:00', /Nothing to roll back.*choose Undo/],
  ] as const) {
    await page.getByLabel('Time or index').fill(input);
    await button(dialog, 'Preview').click();
    await expect(dialog).toContainText(result);
    await button(dialog, 'Back').click();
  }
  await confirm(page, 'Cancel');

  await putKeys(agent, { 'oops/app/again': 'new', 'oops/app/later': '', 'oops/app/obsolete': '' });
  await agent.api('DELETE', '/v1/kv/oops/app/obsolete');
  await page.reload();
  await button(page, 'Undo the deletion of oops/app/db/b').click();
  await expect(button(dialog, 'Restore 3 keys')).toBeVisible();
  await audit(page, 'kv-undo-deletion');
  await button(dialog, 'Restore 3 keys').click();
  await expect(dialog).toContainText('The deleted keys are back');
  expect(await listKeys(agent, 'oops/')).toEqual(['', 'a', 'again', 'db/b', 'later'].map((name) => `oops/app/${name}`));
  expect(await stored(agent, 'oops/app/again')).toMatchObject({ text: 'new' });
  await agent.api('DELETE', '/v1/kv-history/settings/oops/');
  await agent.api('DELETE', '/v1/kv/oops/?recurse');
});

test('one undo restores a move of several requests, and says what it leaves out', async ({ page, open, agent }) => {
  const dialog = page.getByRole('dialog');
  await agent.api('PUT', '/v1/kv-history/settings/unmove/', {});
  const names = Array.from({ length: 100 }, (_, i) => `unmove/src/${i < 50 ? 'a' : 'b'}/${i}`);
  await putKeys(agent, Object.fromEntries([...names, 'unmove/other'].map((name) => [name, name])));
  await agent.api('PUT', '/v1/kv/unmove/src/large', 'x'.repeat(500_000));
  await open('/ui/dc1/kv/unmove/src/');
  await button(page, 'Move').click();
  await page.getByLabel('Destination').fill('unmove/dst');
  await button(page, 'Preview').click();
  await confirm(page, 'Move 101 keys');
  await agent.api('DELETE', '/v1/kv/unmove/other');

  await open('/ui/dc1/kv/unmove/?history');
  await button(page, 'Undo the deletion of unmove/src/b/50').click();
  await expect(button(dialog, 'Restore 101 keys')).toBeVisible();
  await expect(dialog).toContainText('This leaves out 1 key that the same token deleted in other requests');
  await audit(page, 'kv-undo-move');
  await auditNarrow(page, 'kv-undo-move');
  await button(dialog, 'Restore 101 keys').click();
  await expect(dialog).toContainText('The deleted keys are back.');
  expect(await listKeys(agent, 'unmove/src/')).toHaveLength(101);
  expect(await stored(agent, 'unmove/src/b/99')).toMatchObject({ text: 'unmove/src/b/99' });
  expect(await stored(agent, 'unmove/other')).toBeUndefined();
  await agent.api('DELETE', '/v1/kv-history/settings/unmove/');
  await agent.api('DELETE', '/v1/kv/unmove/?recurse');
});

test('an undo counts the keys with a TTL or a former lock, and can include them', async ({ page, open, agent }) => {
  const dialog = page.getByRole('dialog');
  await agent.api('PUT', '/v1/kv-history/settings/unlive/', {});
  const { ID } = await agent.api<{ ID: string }>('PUT', '/v1/session/create', {});
  await agent.api('PUT', `/v1/kv/unlive/lock?acquire=${ID}`, 'held');
  await agent.api('PUT', `/v1/session/destroy/${ID}`);
  await agent.api('PUT', '/v1/kv/unlive/ttl?ttl=1h', 'temporary');
  await putKeys(agent, { 'unlive/plain': '' });
  await agent.api('DELETE', '/v1/kv/unlive/?recurse');

  await open('/ui/dc1/kv/unlive/?history');
  await button(page, 'Undo the deletion of unlive/plain').click();
  await button(dialog, 'Restore 1 key').click();
  await expect(dialog).toContainText('Still deleted: 2 of 3 keys');
  await audit(page, 'kv-undo-skipped');
  await button(dialog, 'Preview again').click();
  await page.getByLabel('Include keys of live processes').click();
  await button(dialog, 'Restore 2 keys').click();
  await expect(dialog).toContainText('The deleted keys are back.');
  expect(await stored(agent, 'unlive/ttl')).toMatchObject({ text: 'temporary', TTL: '1h' });
  expect(await stored(agent, 'unlive/lock')).toMatchObject({ text: 'held' });
  await agent.api('DELETE', '/v1/kv-history/settings/unlive/');
  await agent.api('DELETE', '/v1/kv/unlive/?recurse');
});

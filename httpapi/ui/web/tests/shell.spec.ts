import { audit, expect, test } from './support/fixtures';

test('an unknown address says so', async ({ page, open }) => {
  await open('/ui/dc1/nothing');
  await expect(page.getByRole('heading', { name: 'Page not found' })).toBeVisible();
  await audit(page, 'not-found');
});

import { readFile } from 'node:fs/promises';
import type { Locator, Page } from '@playwright/test';
import { rootToken, type Agent } from './agent';
import { expect } from './fixtures';

export const maxFlags = '18446744073709551615';

export const button = (scope: Page | Locator, name: string) => scope.getByRole('button', { name, exact: true });
export const link = (page: Page, name: string) => page.getByRole('main').getByRole('link', { name, exact: true });
export const editor = (page: Page) => page.getByRole('textbox', { name: 'Value', exact: true });

/** Clicks a button of the open dialog and waits until the dialog closes. */
export async function confirm(page: Page, name: string) {
  await button(page.getByRole('dialog'), name).click();
  await expect(page.getByRole('dialog')).toHaveCount(0);
}

export async function save(page: Page, action = 'Save') {
  await button(page, 'Review and save').click();
  await confirm(page, action);
}

export const upload = (page: Page, buffer: Buffer) =>
  page.locator('input[type=file]').setInputFiles({ name: 'upload', mimeType: 'application/octet-stream', buffer });

export async function download(page: Page, name: string) {
  const [file] = await Promise.all([page.waitForEvent('download'), button(page, name).click()]);
  return readFile(await file.path());
}

/** Writes keys with any name, in one transaction. */
export const putKeys = (agent: Agent, values: Record<string, string>) =>
  agent.api(
    'PUT',
    '/v1/txn',
    Object.entries(values).map(([Key, value]) => ({ KV: { Verb: 'set', Key, Value: Buffer.from(value).toString('base64') } })),
  );

export const listKeys = (agent: Agent, prefix: string) => agent.api<string[] | null>('GET', `/v1/kv/${prefix}?keys`);

/** Reads a key with any name, without rounding its flags. */
export async function stored(agent: Agent, Key: string) {
  const response = await fetch(`${agent.url}/v1/txn`, {
    method: 'PUT',
    headers: { 'X-Consul-Token': rootToken },
    body: JSON.stringify([{ KV: { Verb: 'get', Key } }]),
  });
  const body = await response.text();
  const entry = (JSON.parse(body) as { Results?: { KV: { Value: string | null; ModifyIndex: number } }[] }).Results?.[0]?.KV;
  return (
    entry && { ...entry, text: Buffer.from(entry.Value ?? '', 'base64').toString(), Flags: /"Flags":\s*(\d+)/.exec(body)?.[1] }
  );
}

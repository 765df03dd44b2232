import { signal } from '@preact/signals';

const storageKey = 'lictor-token';

/** The ACL token's secret. It is kept until the tab closes. */
export const token = signal(sessionStorage.getItem(storageKey) ?? '');

export function setToken(secret: string) {
  if (secret) sessionStorage.setItem(storageKey, secret);
  else sessionStorage.removeItem(storageKey);
  token.value = secret;
}

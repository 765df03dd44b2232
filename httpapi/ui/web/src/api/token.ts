import { computed, signal } from '@preact/signals';
import { apiBase } from '../app/settings';

// The secret stays in each tab's sessionStorage, so it is gone once the last tab closes. Tabs pass it to each other over a
// BroadcastChannel. localStorage holds only a random ID of the current login: a tab that the browser had unloaded or
// suspended compares it with its own, and so learns of a logout that it missed.

interface Login {
  /** SERIES/RANDOM. The logins between two logouts share a series. */
  id: string;
  secret: string;
  /** The datacenter whose auth method created the token, if a login in the UI created it. */
  issuer: string;
}

const loggedOut: Login = { id: '', secret: '', issuer: '' };

// Clusters behind one reverse proxy share an origin, but must not get each other's tokens.
const keys = { id: `lictor-login${apiBase}`, secret: `lictor-token${apiBase}`, issuer: `lictor-token-issuer${apiBase}` };
const channel = new BroadcastChannel(keys.id);

const currentID = () => localStorage.getItem(keys.id) ?? '';

function readLogin(): Login {
  const field = (name: keyof Login) => sessionStorage.getItem(keys[name]) ?? '';
  return { id: field('id'), secret: field('secret'), issuer: field('issuer') };
}

/** The ACL token's secret, or '' for the anonymous token. */
export const token = signal(readLogin().secret);

export const tokenIssuer = () => readLogin().issuer;

export const randomID = () => crypto.getRandomValues(new Uint32Array(4)).join('-');
const seriesOf = (id: string) => id.replace(/\/.*/, '');

// The token cannot tell of a logout, because it is also empty while a tab catches up with a new login.
const series = signal(seriesOf(readLogin().id));

/** Calls `discard` after each logout, in this tab or another. */
export function onLogout(discard: () => void) {
  let previous = series.peek();
  series.subscribe((current) => {
    if (previous && current !== previous) discard();
    previous = current;
  });
}

/** Counts the times that the servers reported the token as expired or deleted. */
const losses = signal(0);

/** The token stays in use, because it may be local to another datacenter. */
export const reportTokenLost = () => void (losses.value = losses.peek() + 1);

const tokenState = computed(() => ({ secret: token.value, losses: losses.value }));

/** Calls `discard` with the former secret after each login, logout or switch in any tab, and when the token is lost. */
export function onTokenChange(discard: (former: string) => void) {
  let previous = tokenState.peek();
  tokenState.subscribe((current) => {
    if (current !== previous) discard(previous.secret);
    previous = current;
  });
}

/** Like onTokenChange, but not for a login after anonymous use, which anyone could repeat. */
export const onTokenEnd = (discard: () => void) => onTokenChange((former) => former && discard());

function store(login: Login) {
  for (const name of ['id', 'secret', 'issuer'] as const) {
    if (login[name]) sessionStorage.setItem(keys[name], login[name]);
    else sessionStorage.removeItem(keys[name]);
  }
  token.value = login.secret;
}

function adopt(login: Login) {
  store(login);
  series.value = seriesOf(login.id);
}

/** Sets the token in all tabs. An empty secret logs them out. */
export function setToken(secret: string, issuer = '') {
  const id = `${seriesOf(currentID()) || randomID()}/${randomID()}`;
  const login = secret ? { id, secret, issuer } : loggedOut;
  if (secret) localStorage.setItem(keys.id, login.id);
  else localStorage.removeItem(keys.id);
  adopt(login);
  channel.postMessage(login);
}

/** Drops a login that is no longer the current one, and asks the other tabs for that. */
function catchUp() {
  series.value = seriesOf(currentID());
  if (readLogin().id === currentID()) return;
  store(loggedOut);
  if (currentID()) channel.postMessage('request');
}

const maxReplyWait = 500;

/** Starts to share the login. It resolves once another tab has sent it, or probably none will. A later reply still applies. */
export function shareLogin() {
  return new Promise<void>((resolve) => {
    channel.onmessage = ({ data }: MessageEvent<Login | 'request'>) => {
      if (data !== 'request') {
        adopt(data);
        resolve();
      } else if (token.peek() && readLogin().id === currentID()) channel.postMessage(readLogin());
    };
    document.addEventListener('visibilitychange', catchUp);
    catchUp();
    setTimeout(resolve, readLogin().id === currentID() ? 0 : maxReplyWait);
  });
}

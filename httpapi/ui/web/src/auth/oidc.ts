import { request } from '../api/client';
import { token } from '../api/token';
import { hasInput, route } from '../app/router';
import { withoutSearches } from '../app/searches';
import { uiBase } from '../app/settings';
import { startSession } from './session';

const storageKey = 'lictor-oidc-login';

export const redirectURI = `${location.origin}${uiBase}oidc/callback`;

interface PendingLogin {
  method: string;
  nonce: string;
  dc: string;
  returnTo: string;
  /** The tab was opened only for this login. */
  temporary: boolean;
}

export const onCallbackPage = () => route.value.dc === 'oidc' && route.value.section === 'callback';

const pendingLogin = () => JSON.parse(sessionStorage.getItem(storageKey) ?? 'null') as PendingLogin | null;

/** The page on which the pending login started. */
export const returnURL = () => pendingLogin()?.returnTo ?? uiBase;

/** Sends the browser to the identity provider, in a new tab if leaving this one would discard input. */
export async function startOIDC(method: string) {
  if (!hasInput()) return redirect(window, method);
  const tab = window.open();
  if (!tab) throw new Error('The browser blocked the login tab. Allow pop-ups, or log in from another tab to keep your changes.');
  await redirect(tab, method).catch((error) => {
    tab.close();
    throw error;
  });
}

/** The client nonce binds the login to the tab. */
async function redirect(tab: Window, method: string) {
  const nonce = Array.from(crypto.getRandomValues(new Uint8Array(20)), (byte) => byte.toString(16).padStart(2, '0')).join('');
  const { AuthURL } = await request<{ AuthURL: string }>('/v1/acl/oidc/auth-url', {
    method: 'POST',
    readOnly: true,
    token: '',
    json: { AuthMethod: method, RedirectURI: redirectURI, ClientNonce: nonce },
  });
  const temporary = tab !== window;
  const returnTo = token.peek() ? withoutSearches(location.href) : location.href;
  const pending: PendingLogin = { method, nonce, dc: route.peek().dc, returnTo, temporary };
  tab.sessionStorage.setItem(storageKey, JSON.stringify(pending));
  if (temporary) tab.opener = null; // the provider's page must not be able to navigate this tab
  tab.location.assign(AuthURL);
}

/** Exchanges the parameters of the provider's redirect for a token. */
export async function finishOIDC(query: URLSearchParams) {
  const pending = pendingLogin();
  sessionStorage.removeItem(storageKey);
  if (!pending) throw new Error('This login did not start in this browser tab. Log in again.');
  if (query.has('error'))
    throw new Error(`The identity provider refused the login: ${query.get('error_description') ?? query.get('error')}`);
  const { SecretID } = await request<{ SecretID: string }>('/v1/acl/oidc/callback', {
    method: 'POST',
    token: '',
    params: { dc: pending.dc },
    json: {
      AuthMethod: pending.method,
      ClientNonce: pending.nonce,
      State: query.get('state'),
      Code: query.get('code'),
      Iss: query.get('iss') ?? '',
    },
  });
  await startSession(SecretID, pending.dc);
  if (pending.temporary) window.close();
}

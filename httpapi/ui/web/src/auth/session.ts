import { signal } from '@preact/signals';
import { APIError, request, send, toAPIError } from '../api/client';
import { setToken, token, tokenIssuer } from '../api/token';
import { toast } from '../components/Toast';

export const loginOpen = signal(false);

export const isUnknownToken = (error?: APIError) =>
  error?.status === 403 && error.message.includes('ACL not found') && !error.message.includes('must be bootstrapped');

/** Replaces the token in all tabs. `issuer` marks the new token as one to destroy on logout. */
export async function startSession(secret: string, issuer?: string) {
  const [previous, dc] = [token.peek(), tokenIssuer()];
  if (secret === previous) return;
  setToken(secret, issuer);
  if (!dc || !previous) return;
  // 401 and 403 mean that the token is already gone.
  await send('/v1/acl/logout', { method: 'POST', token: previous, params: { dc }, accept: [401, 403] }).catch((error) =>
    toast(`Logged out, but failed to destroy the login token: ${toAPIError(error).message}`),
  );
}

/** Logs out all tabs, which discard their unsaved changes. */
export const logOut = () => void startSession('');

/** Keeps a token once the servers accept it. */
export async function logIn(secret: string) {
  if (!/^[ -~]+$/.test(secret)) throw new APIError(0, 'Enter the secret ID of a token. It has only ASCII characters.');
  // Unlike /v1/acl/token/self, this also accepts a global token in a datacenter that does not replicate tokens.
  await request('/v1/internal/acl/authorize', {
    method: 'POST',
    token: secret,
    readOnly: true,
    json: [{ Resource: 'acl', Access: 'read' }],
  }).catch((error) => {
    if (!isUnknownToken(toAPIError(error))) throw error;
    throw new APIError(0, 'This token does not exist or has expired. Enter its secret ID, not its accessor ID.');
  });
  void startSession(secret);
}

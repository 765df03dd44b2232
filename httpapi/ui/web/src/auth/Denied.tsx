import { withParams, type APIError } from '../api/client';
import { token } from '../api/token';
import { href } from '../app/router';
import { settings } from '../app/settings';
import { parseDenial } from './denial';
import { isUnknownToken, loginOpen } from './session';

/** Shows a 403 error and what the user can do about it. */
export function Denied({ error }: { error: APIError }) {
  const denial = parseDenial(error.message);
  return (
    <div class="notice critical" role="alert">
      <strong>Access denied</strong>
      {isUnknownToken(error)
        ? 'Your token has expired, was deleted, or is local to another datacenter (ACL not found).'
        : error.message}
      {settings.ACLs && (
        <div class="row">
          <button type="button" class="small" onClick={() => (loginOpen.value = true)}>
            {token.value ? 'Use another token' : 'Log in'}
          </button>
          {denial && (
            <a class="button small" href={withParams(href('acls', 'explain'), denial)}>
              Why was this denied?
            </a>
          )}
        </div>
      )}
    </div>
  );
}

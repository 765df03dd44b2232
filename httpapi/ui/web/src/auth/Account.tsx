import { useLayoutEffect } from 'preact/hooks';
import { reportTokenLost, token } from '../api/token';
import { useQuery } from '../api/useQuery';
import { mayLeave, route } from '../app/router';
import { settings } from '../app/settings';
import { formatTime } from '../components/format';
import { isUnknownToken, loginOpen, logOut } from './session';
import './auth.css';

interface Self {
  AccessorID: string;
  Description: string;
  AuthMethod?: string;
  ExpirationTime?: string;
}

const describe = (self: Self) =>
  self.AuthMethod ? `Logged in with ${self.AuthMethod}` : self.Description || `Token ${self.AccessorID.slice(0, 8)}`;

function CurrentToken() {
  // Polling leaves the browser's few connections to the page.
  const selected = useQuery<Self>('/v1/acl/token/self', { poll: 10_000 });
  // A datacenter without token replication accepts a global token but cannot return it.
  const askLocal = route.value.dc !== settings.Datacenter && isUnknownToken(selected.error);
  const local = useQuery<Self>(askLocal ? '/v1/acl/token/self' : null, { poll: 10_000, params: { dc: '' } });
  const { data, error } = askLocal ? local : selected;
  const lost = isUnknownToken(error);
  useLayoutEffect(() => {
    if (lost) reportTokenLost();
  }, [lost]);
  if (lost) return <span class="notice warning">Token expired or deleted</span>;
  return (
    <>
      <strong title={data?.Description}>{data ? describe(data) : 'Logged in'}</strong>
      {data?.ExpirationTime && <small>Expires {formatTime(data.ExpirationTime)}</small>}
    </>
  );
}

export function Account() {
  if (!settings.ACLs) return null;
  return (
    <section class="account" aria-label="Account">
      {token.value ? <CurrentToken key={`${route.value.dc}/${token.value}`} /> : <span class="muted">Not logged in</span>}
      <div class="row">
        <button class={token.value ? 'small' : 'primary'} onClick={() => (loginOpen.value = true)}>
          {token.value ? 'Switch token' : 'Log in'}
        </button>
        {token.value && (
          <button class="small" onClick={() => mayLeave() && logOut()}>
            Log out
          </button>
        )}
      </div>
    </section>
  );
}

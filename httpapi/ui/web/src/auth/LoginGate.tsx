import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { toAPIError } from '../api/client';
import { navigate, route } from '../app/router';
import { LoginDialog } from './LoginDialog';
import { finishOIDC, onCallbackPage, returnURL } from './oidc';
import { loginOpen } from './session';

/** Completes an OIDC login before it shows the app, and hosts the login dialog. */
export function LoginGate({ children }: { children: ComponentChildren }) {
  const [failure, setFailure] = useState<string>();
  const returning = onCallbackPage();
  useEffect(() => {
    if (!returning) return;
    const url = returnURL();
    finishOIDC(route.peek().query)
      .catch((error) => {
        setFailure(toAPIError(error).message);
        loginOpen.value = true;
      })
      .finally(() => navigate(url, { replace: true }));
  }, [returning]);
  const close = () => {
    loginOpen.value = false;
    setFailure(undefined);
  };
  if (returning)
    return (
      <main class="loading" aria-busy="true">
        Logging in…
      </main>
    );
  return (
    <>
      {children}
      {loginOpen.value && <LoginDialog failure={failure} onClose={close} />}
    </>
  );
}

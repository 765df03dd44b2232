import { useEffect, useState } from 'preact/hooks';
import { token } from '../api/token';
import { useAction } from '../api/useAction';
import { useQuery } from '../api/useQuery';
import { Dialog } from '../components/Dialog';
import { Form, TextField } from '../components/Form';
import { startOIDC } from './oidc';
import { logIn } from './session';

export function LoginDialog({ failure, onClose }: { failure?: string; onClose: () => void }) {
  const [secret, setSecret] = useState('');
  const methods = useQuery<{ Name: string; DisplayName: string }[]>('/v1/internal/ui/oidc-auth-methods');
  const { busy, error, run } = useAction();
  // An OIDC login may finish in another tab, and a logout there must discard a typed secret.
  const [before] = useState(token.peek());
  const changed = token.value !== before;
  useEffect(() => {
    if (changed) onClose();
  }, [changed, onClose]);
  const problem = error?.message ?? failure;
  return (
    <Dialog title="Log in" onClose={onClose}>
      {problem && (
        <div class="notice critical" role="alert">
          {problem}
        </div>
      )}
      <Form onSubmit={() => run(() => logIn(secret).then(onClose))}>
        <TextField
          label="ACL token"
          hint="The token's secret ID. All tabs share it until you log out or close the last one."
          secret
          required
          value={secret}
          onChange={setSecret}
        />
        <div class="row end">
          <button type="button" onClick={onClose}>
            Cancel
          </button>
          <button class="primary" disabled={busy}>
            Log in
          </button>
        </div>
      </Form>
      {!!methods.data?.length && (
        <div class="stack single-sign-on">
          <h3>Single sign-on</h3>
          {methods.data.map(({ Name, DisplayName }) => (
            <button key={Name} disabled={busy} onClick={() => run(() => startOIDC(Name))}>
              Continue with {DisplayName || Name}
            </button>
          ))}
        </div>
      )}
    </Dialog>
  );
}

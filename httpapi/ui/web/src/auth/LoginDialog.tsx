import { useState } from 'preact/hooks';
import { useAction } from '../api/useAction';
import { useQuery } from '../api/useQuery';
import { mayLeave } from '../app/router';
import { Dialog } from '../components/Dialog';
import { Form, TextField } from '../components/Form';
import { startOIDC } from './oidc';
import { logIn } from './session';

export function LoginDialog({ failure, onClose }: { failure?: string; onClose: () => void }) {
  const [secret, setSecret] = useState('');
  const methods = useQuery<{ Name: string; DisplayName: string }[]>('/v1/internal/ui/oidc-auth-methods');
  const { busy, error, run } = useAction();
  const problem = error?.message ?? failure;
  return (
    <Dialog title="Log in" onClose={onClose}>
      {problem && (
        <div class="notice critical" role="alert">
          {problem}
        </div>
      )}
      <Form onSubmit={() => mayLeave() && run(() => logIn(secret.trim()).then(onClose))}>
        <TextField
          label="ACL token"
          hint="The token's secret ID. It is kept until this tab closes."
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

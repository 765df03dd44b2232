import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { request } from '../../api/client';
import { useAction } from '../../api/useAction';
import { CopyButton } from '../../components/CopyButton';
import { Dialog } from '../../components/Dialog';
import { Form, Select, TextField } from '../../components/Form';
import { ErrorNotice } from '../../components/States';
import { toast } from '../../components/Toast';
import type { Peering } from './peerings';

interface Props {
  /** The peering to renew. Without it, the dialog creates one. */
  existing?: Peering;
  /** Names to refuse, because the API would change the peering that has the name. */
  taken?: string[];
  onClose: () => void;
}

interface FormProps extends Props {
  action: string;
  onSubmit: (peer: { PeerName: string; Meta: Peering['Meta']; Mesh?: boolean }) => Promise<void>;
  children: ComponentChildren;
}

function PeerForm({ existing, taken, action, onSubmit, onClose, children }: FormProps) {
  const [name, setName] = useState(existing?.Name ?? '');
  const [mesh, setMesh] = useState<'unset' | 'on' | 'off'>('unset');
  const { run, busy, error } = useAction();
  const isRenewal = existing && existing.State !== 'TERMINATED';
  const unset = isRenewal ? `Keep it ${existing.Mesh ? 'on' : 'off'}` : 'Default: on if the service mesh is enabled';
  async function submit() {
    if (taken?.includes(name))
      throw new Error(`Peer ${name} already exists. Choose another name, or renew the peering on its page.`);
    await onSubmit({ PeerName: name, Meta: existing?.Meta, Mesh: mesh === 'unset' ? undefined : mesh === 'on' });
  }
  return (
    <Form error={error} onSubmit={() => run(submit)}>
      <TextField
        label="Peer name"
        refusal={/^Peer .* already exists|valid peer name/}
        hint="Your name for the other cluster: lowercase letters, digits and hyphens."
        required
        disabled={Boolean(existing)}
        value={name}
        onChange={setName}
      />
      {children}
      <Select
        label="Mesh traffic"
        value={mesh}
        onChange={setMesh}
        options={[
          ['unset', unset],
          ['on', 'On, if the peer turns it on too'],
          ['off', 'Off: service discovery only'],
        ]}
      />
      <ErrorNotice error={error} />
      <div class="row end">
        <button type="button" onClick={onClose}>
          Cancel
        </button>
        <button class="primary" disabled={busy}>
          {action}
        </button>
      </div>
    </Form>
  );
}

export function TokenDialog(props: Props) {
  const [addresses, setAddresses] = useState('');
  const [token, setToken] = useState('');
  async function generate(peer: object) {
    const json = { ...peer, ServerExternalAddresses: addresses.match(/[^\s,]+/g) ?? undefined };
    const response = await request<{ PeeringToken: string }>('/v1/peering/token', { method: 'POST', json });
    setToken(response.PeeringToken);
  }
  if (token)
    return (
      <Dialog scope="datacenter" key="result" title="Token generated" onClose={props.onClose}>
        <p>
          In the other cluster, choose Establish peering and paste this token. It is a secret, works once and is not shown again.
        </p>
        <textarea
          aria-label="Peering token"
          readOnly
          rows={6}
          spellcheck={false}
          value={token}
          onFocus={(event) => event.currentTarget.select()}
        />
        <div class="row spread">
          <CopyButton label="token" text={token} />
          <button class="primary" onClick={props.onClose}>
            Done
          </button>
        </div>
      </Dialog>
    );
  return (
    <Dialog scope="datacenter" title="Generate token" onClose={props.onClose}>
      <PeerForm {...props} action="Generate" onSubmit={generate}>
        <TextField
          label="External server addresses"
          refusal={/server address/}
          hint="Optional, for servers behind NAT or a load balancer: HOST:PORT of the grpc_tls port, separated by commas."
          value={addresses}
          onChange={setAddresses}
        />
      </PeerForm>
    </Dialog>
  );
}

export function EstablishDialog(props: Props) {
  const [token, setToken] = useState('');
  async function establish(peer: object) {
    const json = { ...peer, PeeringToken: token.replace(/\s/g, '') };
    await request('/v1/peering/establish', { method: 'POST', json });
    toast('Peering established');
    props.onClose();
  }
  return (
    <Dialog scope="datacenter" title="Establish peering" onClose={props.onClose}>
      <PeerForm {...props} action="Establish" onSubmit={establish}>
        <TextField
          label="Peering token"
          refusal={/decode token|peering token/}
          hint="Generate it in the other cluster."
          secret
          required
          value={token}
          onChange={setToken}
        />
      </PeerForm>
    </Dialog>
  );
}

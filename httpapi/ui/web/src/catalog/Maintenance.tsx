import { useState } from 'preact/hooks';
import { apiPath, send } from '../api/client';
import { useAction } from '../api/useAction';
import { route } from '../app/router';
import { settings } from '../app/settings';
import { IfAllowed } from '../auth/IfAllowed';
import type { Permission } from '../auth/permissions';
import { CopyButton } from '../components/CopyButton';
import { Dialog } from '../components/Dialog';
import { Form, TextField } from '../components/Form';
import { ErrorNotice } from '../components/States';
import { toast } from '../components/Toast';
import { isMaintenance } from './health';
import { sameName } from './names';
import type { Check } from './types';

interface Target {
  node: string;
  /** Empty for the whole node. */
  serviceID: string;
}

const shellQuote = (text: string) => (/^[\w.:/-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`);
const flag = (name: string, value: string) => (value ? ` -${name}=${shellQuote(value)}` : '');
const actionTitle = (enable: boolean) => (enable ? 'Enable maintenance' : 'Disable maintenance');

/** Only a node's own agent can change maintenance mode, so for other nodes the dialog shows the command. */
function MaintenanceDialog({ node, serviceID, enable, onClose }: Target & { enable: boolean; onClose: () => void }) {
  const [reason, setReason] = useState('');
  const action = useAction();
  const local = route.value.dc === settings.Datacenter && sameName(node, settings.Node);
  const command = `lictor maint ${enable ? '-enable' : '-disable'}${flag('service', serviceID)}${flag('reason', reason)}`;
  async function apply() {
    const path = serviceID ? apiPath`/v1/agent/service/maintenance/${serviceID}` : '/v1/agent/maintenance';
    await send(path, { method: 'PUT', params: { enable: String(enable), reason, 'expect-node': node } });
    toast(enable ? 'Maintenance enabled' : 'Maintenance disabled');
    onClose();
  }
  return (
    <Dialog scope="datacenter" title={actionTitle(enable)} onClose={onClose}>
      <Form onSubmit={() => local && action.run(apply)}>
        <p>
          {serviceID ? 'The instance' : 'Every instance on'} <strong>{serviceID || node}</strong>{' '}
          {enable
            ? 'will be excluded from DNS and from queries for healthy instances.'
            : 'will be discoverable again if its checks pass.'}
        </p>
        {enable && <TextField label="Reason" value={reason} onChange={setReason} />}
        {!local && (
          <>
            <p>
              Only a node’s own agent can change maintenance mode. Run this on <strong>{node}</strong>:
            </p>
            <pre>{command}</pre>
            <div>
              <CopyButton label="command" text={command} />
            </div>
          </>
        )}
        <ErrorNotice error={action.error} />
        <div class="row end">
          <button type="button" onClick={onClose}>
            {local ? 'Cancel' : 'Close'}
          </button>
          {local && (
            <button class={enable ? 'danger' : 'primary'} disabled={action.busy}>
              {enable ? 'Enable' : 'Disable'}
            </button>
          )}
        </div>
      </Form>
    </Dialog>
  );
}

export function MaintenanceButton({ checks, needs, ...target }: Target & { checks: Check[]; needs: Permission }) {
  const enable = !checks.some((check) => isMaintenance(check) && sameName(check.ServiceID, target.serviceID));
  // A live update must not reverse the action of an open dialog.
  const [dialog, setDialog] = useState<{ enable: boolean }>();
  return (
    <>
      <IfAllowed to={[needs]}>
        <button onClick={() => setDialog({ enable })}>{actionTitle(enable)}</button>
      </IfAllowed>
      {dialog && <MaintenanceDialog {...target} {...dialog} onClose={() => setDialog(undefined)} />}
    </>
  );
}

export function MaintenanceNotices({ checks }: { checks: Check[] }) {
  return checks.filter(isMaintenance).map((check) => (
    <div key={check.CheckID} class="notice info" role="note">
      <strong>{check.ServiceID ? `Instance ${check.ServiceID}` : `Node ${check.Node}`} is in maintenance</strong>
      {check.Notes}
    </div>
  ));
}

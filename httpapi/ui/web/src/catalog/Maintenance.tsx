import { useState } from 'preact/hooks';
import { apiPath, send } from '../api/client';
import { useAction } from '../api/useAction';
import { IfAllowed } from '../auth/IfAllowed';
import type { Permission } from '../auth/permissions';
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

const actionTitle = (enable: boolean) => (enable ? 'Drain' : 'End maintenance');

function MaintenanceDialog({ node, serviceID, enable, onClose }: Target & { enable: boolean; onClose: () => void }) {
  const [reason, setReason] = useState('');
  const action = useAction();
  async function apply() {
    await send(apiPath`/v1/catalog/maintenance/${node}`, {
      method: 'PUT',
      params: { service: serviceID || undefined, enable: String(enable), reason: reason || undefined },
    });
    toast(enable ? 'Maintenance started' : 'Maintenance ended');
    onClose();
  }
  const title = `${enable ? 'Drain' : 'End maintenance of'} this ${serviceID ? 'instance' : 'node'}?`;
  return (
    <Dialog scope="datacenter" title={title} onClose={onClose}>
      <Form onSubmit={() => action.run(apply)}>
        <p>
          {serviceID ? (
            <>
              The instance <strong>{serviceID}</strong>
            </>
          ) : (
            'Every instance'
          )}{' '}
          on <strong>{node}</strong>{' '}
          {enable
            ? 'will be excluded from DNS and from queries for healthy instances until you end the maintenance.'
            : 'will be discoverable again if its other checks pass.'}
        </p>
        {enable && <TextField label="Reason" exact value={reason} onChange={setReason} />}
        <ErrorNotice error={action.error} />
        <div class="row end">
          <button type="button" onClick={onClose}>
            Cancel
          </button>
          <button class={enable ? 'danger' : 'primary'} disabled={action.busy}>
            {actionTitle(enable)}
          </button>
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

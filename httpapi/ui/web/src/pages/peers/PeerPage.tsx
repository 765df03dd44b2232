import { useState } from 'preact/hooks';
import { apiPath, send } from '../../api/client';
import { useAction } from '../../api/useAction';
import { useQuery } from '../../api/useQuery';
import { href, navigate } from '../../app/router';
import { IfAllowed } from '../../auth/IfAllowed';
import { Pairs } from '../../catalog/Details';
import { TabPanels } from '../../catalog/TabPanels';
import { Tags } from '../../components/Badge';
import { confirmAction } from '../../components/Dialog';
import { formatTime } from '../../components/format';
import { Card, Facts, Page } from '../../components/Page';
import { Empty, ErrorNotice, QueryState } from '../../components/States';
import { toast } from '../../components/Toast';
import { EstablishDialog, TokenDialog } from './dialogs';
import { breadcrumbs, isDialer, MeshBadge, StateBadge, StateNotice, type Peering } from './peerings';
import { ExportedServices, ImportedServices } from './PeerServices';

async function remove({ Name: name, Mesh }: Peering) {
  let detail = `This cluster and ${name} will lose the services that they import from each other. Peering again needs a new token.`;
  if (Mesh) detail += ` Intentions and exports that name ${name} remain, and apply to the next peer of that name.`;
  if (!(await confirmAction({ title: 'Delete peering?', detail, action: 'Delete' }))) return;
  await send(apiPath`/v1/peering/${name}`, { method: 'DELETE' });
  toast('Peering deleted');
  navigate(href('peers'));
}

function PeerDetails({ peering, tab }: { peering: Peering; tab?: string }) {
  const { LastHeartbeat, LastReceive, LastSend } = peering.StreamStatus;
  return (
    <>
      <StateNotice state={peering.State} />
      <Card>
        <Facts
          facts={[
            ['State', <StateBadge state={peering.State} />],
            ['Mesh traffic', <MeshBadge peering={peering} />],
            ['Remote datacenter', peering.Remote.Datacenter],
            ['Connection', isDialer(peering) ? 'Outbound' : 'Inbound'],
            [
              'Server addresses',
              isDialer(peering) && <Tags tags={peering.ManualServerAddresses ?? peering.PeerServerAddresses} />,
            ],
            ['Last heartbeat', LastHeartbeat && formatTime(LastHeartbeat)],
            ['Last received', LastReceive && formatTime(LastReceive)],
            ['Last sent', LastSend && formatTime(LastSend)],
          ]}
        />
      </Card>
      <TabPanels
        base={href('peers', peering.Name)}
        selected={tab}
        panels={[
          { name: 'imported-services', title: 'Imported services', content: <ImportedServices peer={peering.Name} /> },
          { name: 'exported-services', title: 'Exported services', content: <ExportedServices peering={peering} /> },
          { name: 'metadata', title: 'Metadata', content: <Pairs title="Metadata" pairs={peering.Meta ?? null} /> },
        ]}
      />
    </>
  );
}

export function PeerPage({ name, tab }: { name: string; tab?: string }) {
  const query = useQuery<Peering | null>(apiPath`/v1/peering/${name}`, { blocking: true, optional: true });
  const peering = query.data;
  const [renewing, setRenewing] = useState(false);
  const { run, error } = useAction();
  const RenewDialog = peering && isDialer(peering) ? EstablishDialog : TokenDialog;
  return (
    <Page
      title={name}
      breadcrumbs={breadcrumbs()}
      actions={
        peering && (
          <IfAllowed to={[['peering', 'write']]}>
            <button onClick={() => setRenewing(true)}>{isDialer(peering) ? 'Establish again' : 'Generate new token'}</button>
            <button class="danger" onClick={() => run(() => remove(peering))}>
              Delete
            </button>
          </IfAllowed>
        )
      }
    >
      <ErrorNotice error={error} />
      <QueryState query={query}>
        {() =>
          peering ? (
            <PeerDetails peering={peering} tab={tab} />
          ) : (
            <Empty title="Peer not found">This datacenter has no peering with that name.</Empty>
          )
        }
      </QueryState>
      {renewing && peering && <RenewDialog existing={peering} onClose={() => setRenewing(false)} />}
    </Page>
  );
}

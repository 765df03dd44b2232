import { useState } from 'preact/hooks';
import { useQuery } from '../../api/useQuery';
import { href } from '../../app/router';
import { IfAllowed } from '../../auth/IfAllowed';
import { metaTerms } from '../../catalog/names';
import { SearchTable } from '../../catalog/SearchTable';
import { Page } from '../../components/Page';
import { Empty, QueryState } from '../../components/States';
import { EstablishDialog, TokenDialog } from './dialogs';
import { MeshBadge, StateBadge, type Peering } from './peerings';

export function PeerList() {
  const query = useQuery<Peering[]>('/v1/peerings', { blocking: true });
  const [dialog, setDialog] = useState<'token' | 'establish'>();
  const taken = query.data?.map((p) => p.Name);
  const close = () => setDialog(undefined);
  return (
    <Page
      title="Peers"
      actions={
        query.data && (
          <IfAllowed to={[['peering', 'write']]}>
            <button onClick={() => setDialog('establish')}>Establish peering</button>
            <button class="primary" onClick={() => setDialog('token')}>
              Generate token
            </button>
          </IfAllowed>
        )
      }
    >
      <QueryState query={query}>
        {(peerings) => (
          <SearchTable
            label="Peers"
            rows={peerings}
            rowKey={(p) => p.ID}
            terms={(p) => [p.Name, p.State, p.Remote.Datacenter, metaTerms(p.Meta ?? null)]}
            columns={[
              { title: 'Peer', cell: (p) => <a href={href('peers', p.Name)}>{p.Name}</a> },
              { title: 'State', cell: (p) => <StateBadge state={p.State} /> },
              ...(peerings.some((p) => p.Mesh)
                ? [{ title: 'Mesh traffic', cell: (p: Peering) => <MeshBadge peering={p} /> }]
                : []),
              { title: 'Remote datacenter', class: 'wide-only', cell: (p) => p.Remote.Datacenter },
              { title: 'Imported', class: 'end wide-only', cell: (p) => p.StreamStatus.ImportedServices?.length ?? 0 },
              { title: 'Exported', class: 'end wide-only', cell: (p) => p.StreamStatus.ExportedServices?.length ?? 0 },
            ]}
            empty={
              <Empty title="No peers">
                To share services between two Lictor clusters, generate a token in one and use it to establish the peering in the
                other.
              </Empty>
            }
          />
        )}
      </QueryState>
      {dialog === 'token' && <TokenDialog taken={taken} onClose={close} />}
      {dialog === 'establish' && <EstablishDialog taken={taken} onClose={close} />}
    </Page>
  );
}

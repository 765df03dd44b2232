import { useQuery, type Query } from '../../api/useQuery';
import { Badge } from '../../components/Badge';
import { count } from '../../components/format';
import { NodeLink } from '../../components/NodeLink';
import { Empty } from '../../components/States';
import { Table } from '../../components/Table';
import { lag, type AutopilotState } from './autopilot';
import { QueryCard } from './QueryCard';

interface Peer {
  ID: string;
  Node: string;
  Address: string;
  Voter: boolean;
}

/** Lists the Raft peers with a stale read, which works without a leader. */
function Peers() {
  const query = useQuery<{ Servers: Peer[] | null }>('/v1/operator/raft/configuration', { params: { stale: true }, poll: 5000 });
  return (
    <QueryCard title="Servers" query={query} needs="operator:read">
      {({ Servers }) => (
        <Table
          label="Raft peers"
          rows={Servers ?? []}
          rowKey={(peer) => peer.ID}
          empty={<Empty title="The cluster has not bootstrapped yet" />}
          columns={[
            { title: 'Server', cell: (peer) => <NodeLink node={peer.Node} /> },
            { title: 'Role', cell: (peer) => <Badge>{peer.Voter ? 'voter' : 'non-voter'}</Badge> },
            { title: 'Address', cell: (peer) => <code>{peer.Address}</code> },
          ]}
        />
      )}
    </QueryCard>
  );
}

export function Servers({ autopilot }: { autopilot: Query<AutopilotState> }) {
  if (autopilot.error && autopilot.error.status >= 500)
    return (
      <>
        <p class="notice critical">{autopilot.error.message}</p>
        <Peers />
      </>
    );
  return (
    <QueryCard title="Servers" query={autopilot} needs="operator:read">
      {(state) => (
        <Table
          label="Servers"
          rows={Object.values(state.Servers).sort((a, b) => a.Name.localeCompare(b.Name))}
          rowKey={(s) => s.ID}
          empty={<Empty title="Autopilot has not reported yet" />}
          columns={[
            {
              title: 'Server',
              cell: (s) => (
                <>
                  <NodeLink node={s.Name} /> <small>{s.RedundancyZone}</small>
                </>
              ),
            },
            { title: 'Role', cell: (s) => <Badge tone={s.ID === state.Leader ? 'info' : 'neutral'}>{s.Status}</Badge> },
            {
              title: 'Health',
              cell: (s) =>
                s.Healthy ? <Badge tone="passing">healthy</Badge> : <Badge tone="critical">unhealthy ({s.NodeStatus})</Badge>,
            },
            { title: 'Address', class: 'wide-only', cell: (s) => <code>{s.Address}</code> },
            {
              title: 'Last contact',
              class: 'wide-only end',
              cell: (s) => (s.ID === state.Leader ? '–' : s.LastContact.replace(/(\.\d)\d+/, '$1')),
            },
            {
              title: 'Replication lag',
              class: 'end',
              cell: (s) => (s.ID === state.Leader ? '–' : count(lag(state, s), 'entry', 'entries')),
            },
          ]}
        />
      )}
    </QueryCard>
  );
}

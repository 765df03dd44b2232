import { ifLeader } from '../../api/outage';
import { useQuery } from '../../api/useQuery';
import { count } from '../../components/format';
import { NodeLink } from '../../components/NodeLink';
import { Card, Facts } from '../../components/Page';
import { Table } from '../../components/Table';

/** The response of /v1/operator/server-checks. */
interface Report {
  Servers: { Name: string; Checks: number }[] | null;
  Checks: number;
  Heartbeats: number;
  ConsulESM: boolean;
}

function Unassigned({ Checks, ConsulESM }: Report) {
  return (
    <div class={`notice ${ConsulESM ? 'info' : 'warning'}`} role="note">
      <strong>No server runs the {count(Checks, 'network check')}</strong>
      <span>
        {ConsulESM
          ? 'consul-esm is registered, and may be running those of external nodes.'
          : 'Their status does not change unless another program, such as consul-esm, updates it.'}{' '}
        To run them on the servers, enable <code>external_checks</code>.
      </span>
    </div>
  );
}

/** Shows the checks of external nodes and cluster registrations. It is hidden if they are unused, and without permission. */
export function ServerChecks() {
  const { data, error } = useQuery<Report>(ifLeader('/v1/operator/server-checks'), { poll: 10_000, stopIfDenied: true });
  const servers = data?.Servers ?? [];
  if (!data || error || !(servers.length || data.Checks || data.Heartbeats)) return null;
  return (
    <Card title="Server-side checks">
      {servers.length > 0 && data.ConsulESM && (
        <div class="notice warning" role="note">
          <strong>consul-esm is registered too</strong>
          <span>
            Both run the checks of external nodes and can overwrite each other’s results. Stop consul-esm, or disable{' '}
            <code>external_checks</code>.
          </span>
        </div>
      )}
      {servers.length === 0 && data.Checks > 0 && <Unassigned {...data} />}
      <Facts
        facts={[
          ['Network checks', data.Checks.toLocaleString()],
          ['TTL checks of cluster registrations', data.Heartbeats.toLocaleString()],
        ]}
      />
      <Table
        label="Network checks by server"
        rows={servers}
        rowKey={(s) => s.Name}
        empty={null}
        columns={[
          { title: 'Server', cell: (s) => <NodeLink node={s.Name} /> },
          { title: 'Network checks', class: 'end', cell: (s) => s.Checks.toLocaleString() },
        ]}
      />
    </Card>
  );
}

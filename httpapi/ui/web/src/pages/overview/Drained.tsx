import type { Query } from '../../api/useQuery';
import { isMaintenance } from '../../catalog/health';
import { CheckAge } from '../../catalog/history/Age';
import type { History } from '../../catalog/history/events';
import { NodeLink } from '../../components/NodeLink';
import { Card } from '../../components/Page';
import { Table } from '../../components/Table';
import type { Check } from './check';
import { ServiceCell } from './ServiceCell';

const key = (check: Check) => `${check.Node}\n${check.CheckID}`;

/** Lists the nodes and instances in maintenance. It is hidden if there are none. */
export function Drained({ query, history }: { query: Query<{ checks: Check[] }>; history?: History }) {
  const drains = query.data?.checks.filter(isMaintenance);
  if (query.error || !drains?.length) return null;
  return (
    <Card title="In maintenance">
      <Table
        label="Drained nodes and instances"
        rows={drains.sort((a, b) => key(a).localeCompare(key(b)))}
        rowKey={key}
        empty={null}
        columns={[
          { title: 'Node', cell: (c) => <NodeLink node={c.Node} /> },
          { title: 'Service', cell: (c) => (c.ServiceID ? <ServiceCell check={c} /> : 'All') },
          {
            title: 'Reason',
            cell: (c) => (
              <>
                <span class="excerpt">{c.Notes}</span> <CheckAge history={history} check={c} />
              </>
            ),
          },
        ]}
      />
    </Card>
  );
}

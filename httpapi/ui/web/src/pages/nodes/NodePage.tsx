import { useWatch } from '../../api/useWatch';
import { href } from '../../app/router';
import { Checks } from '../../catalog/Checks';
import { Copyable, DNSName, Pairs } from '../../catalog/Details';
import { entriesOf } from '../../catalog/entries';
import { isNodeCheck, statusOf } from '../../catalog/health';
import { HealthAge } from '../../catalog/history/Age';
import type { History } from '../../catalog/history/events';
import { HistoryList } from '../../catalog/history/HistoryList';
import { StripDetails } from '../../catalog/history/Strip';
import { useHistory } from '../../catalog/history/useHistory';
import { Instances } from '../../catalog/Instances';
import { ifSynced, SyncStoppedNotices } from '../../catalog/KubernetesSync';
import { MaintenanceButton, MaintenanceNotices } from '../../catalog/Maintenance';
import { formatLocality } from '../../catalog/names';
import { origin, OriginBadge } from '../../catalog/Origin';
import { StatusBadge } from '../../catalog/Status';
import { TabPanels } from '../../catalog/TabPanels';
import type { Check, Entry, NodeServices } from '../../catalog/types';
import { Card, Facts, Page } from '../../components/Page';
import { Empty, QueryState } from '../../components/States';
import { RoundTripTimes } from './RoundTripTimes';
import { Sessions } from './Sessions';

const serviceColumn = {
  title: 'Service',
  sortKey: ({ Service }: Entry) => Service.Service,
  cell: ({ Service }: Entry) => (
    <a class="catalog-name" href={href('services', Service.Service)}>
      {Service.Service}
    </a>
  ),
};

function panels(row: NodeServices, checks: Check[], history?: History) {
  const { Node } = row;
  return [
    { name: 'health-checks', title: 'Health checks', content: <Checks checks={checks} history={history} /> },
    {
      name: 'service-instances',
      title: 'Service instances',
      content: <Instances entries={entriesOf(row, checks)} parent={serviceColumn} history={history} />,
    },
    { name: 'history', title: 'History', content: <HistoryList node={Node.Node} /> },
    { name: 'lock-sessions', title: 'Sessions', content: <Sessions node={Node.Node} /> },
    { name: 'round-trip-time', title: 'Round-trip times', content: <RoundTripTimes node={Node.Node} /> },
    {
      name: 'metadata',
      title: 'Metadata',
      content: (
        <>
          <Pairs title="Metadata" pairs={Node.Meta} />
          <Pairs title="Tagged addresses" pairs={Node.TaggedAddresses} />
        </>
      ),
    },
  ];
}

export function NodePage({ name, tab }: { name: string; tab?: string }) {
  const query = useWatch<{ node: NodeServices; 'node-checks': Check }>({ node: name, 'node-checks': name });
  const row = query.data?.node[0];
  const checks = query.data?.['node-checks'] ?? [];
  const nodeChecks = checks.filter(isNodeCheck);
  const history = useHistory({ node: name });
  return (
    <Page
      title={name}
      subtitle={row && origin(row.Node) && <OriginBadge node={row.Node} />}
      breadcrumbs={[{ title: 'Nodes', href: href('nodes') }]}
      actions={row && <MaintenanceButton node={name} serviceID="" checks={checks} needs={['node', 'write', row.Node.Node]} />}
    >
      <QueryState query={query}>
        {() =>
          row ? (
            <>
              <MaintenanceNotices checks={nodeChecks} />
              <SyncStoppedNotices synced={ifSynced(row.Node)} />
              <Card>
                <Facts
                  facts={[
                    [
                      'Health',
                      <>
                        <StatusBadge status={statusOf(nodeChecks)} />{' '}
                        <HealthAge history={history} subject={{ Node: row.Node, Checks: nodeChecks }} />
                      </>,
                    ],
                    ['Address', row.Node.Address && <Copyable label="address" text={row.Node.Address} />],
                    ['DNS name', row.Node.Address && <DNSName kind="node" name={row.Node.Node} />],
                    ['Locality', formatLocality(row.Node.Locality)],
                    ['ID', row.Node.ID && <code>{row.Node.ID}</code>],
                  ]}
                />
                <StripDetails history={history} subject={{ Node: row.Node, Checks: nodeChecks }} />
              </Card>
              <TabPanels base={href('nodes', name)} selected={tab} panels={panels(row, checks, history)} />
            </>
          ) : (
            <Empty title="Node not found">It is not registered in this datacenter, or your token cannot read it.</Empty>
          )
        }
      </QueryState>
    </Page>
  );
}

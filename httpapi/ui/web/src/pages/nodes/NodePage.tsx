import { useWatch } from '../../api/useWatch';
import { href } from '../../app/router';
import { Checks } from '../../catalog/Checks';
import { Copyable, DNSName, Pairs } from '../../catalog/Details';
import { isNodeCheck, statusOf } from '../../catalog/health';
import { Instances } from '../../catalog/Instances';
import { MaintenanceButton, MaintenanceNotices } from '../../catalog/Maintenance';
import { StatusBadge } from '../../catalog/Status';
import { TabPanels } from '../../catalog/TabPanels';
import type { Check, Entry, Instance, Node } from '../../catalog/types';
import { Card, Facts, Page } from '../../components/Page';
import { Empty, QueryState } from '../../components/States';
import { RoundTripTimes } from './RoundTripTimes';
import { Sessions } from './Sessions';

interface NodeServices {
  Node: Node;
  Services: Record<string, Instance> | null;
}

const serviceColumn = {
  title: 'Service',
  cell: ({ Service }: Entry) => <a href={href('services', Service.Service)}>{Service.Service}</a>,
};

function panels({ Node, Services }: NodeServices, checks: Check[]) {
  const byInstance = Map.groupBy(checks, (check) => check.ServiceID.toLowerCase());
  const entries = Object.values(Services ?? {}).map((Service) => ({
    Node,
    Service,
    Checks: ['', Service.ID.toLowerCase()].flatMap((id) => byInstance.get(id) ?? []),
  }));
  return [
    { name: 'health-checks', title: 'Health checks', content: <Checks checks={checks} /> },
    { name: 'service-instances', title: 'Service instances', content: <Instances entries={entries} parent={serviceColumn} /> },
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
  return (
    <Page
      title={name}
      breadcrumbs={[{ title: 'Nodes', href: href('nodes') }]}
      actions={row && <MaintenanceButton node={name} serviceID="" checks={checks} needs={['node', 'write', row.Node.Node]} />}
    >
      <QueryState query={query}>
        {() =>
          row ? (
            <>
              <MaintenanceNotices checks={nodeChecks} />
              <Card>
                <Facts
                  facts={[
                    ['Health', <StatusBadge status={statusOf(nodeChecks)} />],
                    ['Address', <Copyable label="address" text={row.Node.Address} />],
                    ['DNS name', <DNSName kind="node" name={row.Node.Node} />],
                    ['ID', row.Node.ID && <code>{row.Node.ID}</code>],
                  ]}
                />
              </Card>
              <TabPanels base={href('nodes', name)} selected={tab} panels={panels(row, checks)} />
            </>
          ) : (
            <Empty title="Node not found">It is not registered in this datacenter, or your token cannot read it.</Empty>
          )
        }
      </QueryState>
    </Page>
  );
}

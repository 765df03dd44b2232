import { href } from '../../app/router';
import { Checks } from '../../catalog/Checks';
import { Copyable, DNSName, Pairs } from '../../catalog/Details';
import type { MeshEntry } from '../../catalog/entries';
import { instanceHealth } from '../../catalog/health';
import { HealthAge } from '../../catalog/history/Age';
import type { History } from '../../catalog/history/events';
import { HistoryList } from '../../catalog/history/HistoryList';
import { StripDetails } from '../../catalog/history/Strip';
import { useHistory } from '../../catalog/history/useHistory';
import { ifSynced, SyncStoppedNotices } from '../../catalog/KubernetesSync';
import { MaintenanceButton, MaintenanceNotices } from '../../catalog/Maintenance';
import { formatWeights, hostPort, instanceAddress, instanceHref, instanceLocality, kindTitles } from '../../catalog/names';
import { origin, OriginBadge } from '../../catalog/Origin';
import { StatusBadge } from '../../catalog/Status';
import { TabPanels } from '../../catalog/TabPanels';
import { Tags } from '../../components/Badge';
import { Card, Facts, Page } from '../../components/Page';
import { Empty, QueryState } from '../../components/States';
import { DashboardLink } from './DashboardLink';
import { Upstreams } from './Upstreams';
import { useInstance } from './useInstance';

function InstanceFacts({ entry, history }: { entry: MeshEntry; history?: History }) {
  const { Node, Service, sidecars } = entry;
  const destination = Service.Proxy?.DestinationServiceName;
  const address = instanceAddress(entry);
  const ports = Service.Ports?.map((p) => `${p.Name}: ${p.Port}${p.Default ? ' (default)' : ''}`);
  return (
    <Card>
      <Facts
        facts={[
          [
            'Health',
            <>
              <StatusBadge status={instanceHealth(entry).status} /> <HealthAge history={history} subject={entry} />
            </>,
          ],
          ['Node', <a href={href('nodes', Node.Node)}>{Node.Node}</a>],
          ['Address', address && <Copyable label="address" text={address} />],
          ['Ports', ports && <Tags tags={ports} />],
          ['Service DNS name', <DNSName kind="service" name={Service.Service} />],
          ['Type', Service.Connect?.Native ? 'Mesh-native' : kindTitles[Service.Kind ?? '']],
          ['Proxy for', destination && <a href={href('services', destination)}>{destination}</a>],
          ['Proxy mode', Service.Proxy?.Mode],
          [
            'Sidecar proxy',
            sidecars.length > 0 && (
              <span class="row">
                {sidecars.map((sidecar) => (
                  <a key={sidecar.Service.ID} href={instanceHref(sidecar)}>
                    {sidecar.Service.ID}
                  </a>
                ))}
              </span>
            ),
          ],
          ['Weights', formatWeights(Service)],
          ['Locality', instanceLocality(entry)],
          ['Tags', Boolean(Service.Tags?.length) && <Tags tags={Service.Tags} />],
        ]}
      />
      <StripDetails history={history} subject={entry} />
    </Card>
  );
}

function InstanceHistory({ entry: { Node, Service } }: { entry: MeshEntry }) {
  return (
    <>
      <HistoryList node={Node.Node} serviceID={Service.ID} />
      <p class="muted">
        Node checks and node maintenance are in the <a href={href('nodes', Node.Node, 'history')}>node’s history</a>.
      </p>
    </>
  );
}

function panels(entry: MeshEntry, history?: History) {
  const proxies = entry.Service.Kind === 'connect-proxy' ? [entry] : entry.sidecars;
  const addresses = Object.entries(entry.Service.TaggedAddresses ?? {}).map(
    ([tag, a]) => [tag, hostPort(a.Address, a.Port)] as const,
  );
  const paths = proxies
    .flatMap((proxy) => proxy.Service.Proxy?.Expose?.Paths ?? [])
    .map((p) => [`Port ${p.ListenerPort}`, `${p.Path} on local port ${p.LocalPathPort} (${p.Protocol || 'http'})`] as const);
  return [
    { name: 'health-checks', title: 'Health checks', content: <Checks checks={entry.Checks} history={history} /> },
    { name: 'history', title: 'History', content: <InstanceHistory entry={entry} /> },
    { name: 'upstreams', title: 'Upstreams', hidden: !proxies.length, content: <Upstreams proxies={proxies} /> },
    {
      name: 'exposed-paths',
      title: 'Exposed paths',
      hidden: !paths.length,
      content: <Pairs title="Exposed paths" pairs={Object.fromEntries(paths)} />,
    },
    {
      name: 'addresses',
      title: 'Addresses',
      hidden: !addresses.length,
      content: <Pairs title="Tagged addresses" pairs={Object.fromEntries(addresses)} />,
    },
    { name: 'metadata', title: 'Metadata', content: <Pairs title="Metadata" pairs={entry.Service.Meta} /> },
  ];
}

export function InstancePage({ name, node, id, tab }: { name: string; node: string; id: string; tab?: string }) {
  const { query, entry } = useInstance(name, node, id);
  const history = useHistory({ service: name, node, sidecar: entry?.sidecars[0]?.Service.Service, on: [node] });
  return (
    <Page
      title={id}
      subtitle={entry && origin(entry.Node) && <OriginBadge node={entry.Node} />}
      breadcrumbs={[
        { title: 'Services', href: href('services') },
        { title: name, href: href('services', name) },
      ]}
      actions={
        entry && (
          <>
            <DashboardLink service={name} />
            <MaintenanceButton
              node={node}
              serviceID={entry.Service.ID}
              checks={entry.Checks}
              needs={['service', 'write', entry.Service.Service]}
            />
          </>
        )
      }
    >
      <QueryState query={query}>
        {() =>
          entry ? (
            <>
              <MaintenanceNotices checks={entry.Checks} />
              <SyncStoppedNotices synced={ifSynced(entry.Node)} />
              <InstanceFacts entry={entry} history={history} />
              <TabPanels base={instanceHref(entry)} selected={tab} panels={panels(entry, history)} />
            </>
          ) : (
            <Empty title="Instance not found">It is not registered on {node}, or your token cannot read it.</Empty>
          )
        }
      </QueryState>
    </Page>
  );
}

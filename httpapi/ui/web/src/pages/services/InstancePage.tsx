import { href } from '../../app/router';
import { Checks } from '../../catalog/Checks';
import { Copyable, DNSName, Pairs } from '../../catalog/Details';
import { statusOf } from '../../catalog/health';
import { MaintenanceButton, MaintenanceNotices } from '../../catalog/Maintenance';
import { hostPort, instanceAddress, instanceHref, kindTitles, sameName } from '../../catalog/names';
import { StatusBadge } from '../../catalog/Status';
import { TabPanels } from '../../catalog/TabPanels';
import { Tags } from '../../components/Badge';
import { Card, Facts, Page } from '../../components/Page';
import { Empty, QueryState } from '../../components/States';
import { DashboardLink } from './DashboardLink';
import { Upstreams } from './Upstreams';
import { useService, type MeshEntry } from './useService';

function InstanceFacts({ entry }: { entry: MeshEntry }) {
  const { Node, Service, sidecars } = entry;
  const destination = Service.Proxy?.DestinationServiceName;
  const ports = Service.Ports?.map((p) => `${p.Name}: ${p.Port}${p.Default ? ' (default)' : ''}`);
  return (
    <Card>
      <Facts
        facts={[
          ['Health', <StatusBadge status={statusOf(entry.Checks)} />],
          ['Node', <a href={href('nodes', Node.Node)}>{Node.Node}</a>],
          ['Address', <Copyable label="address" text={instanceAddress(entry)} />],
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
          ['Weights', Service.Weights && `${Service.Weights.Passing} if passing, ${Service.Weights.Warning} if warning`],
          ['Tags', Boolean(Service.Tags?.length) && <Tags tags={Service.Tags} />],
        ]}
      />
    </Card>
  );
}

function panels(entry: MeshEntry) {
  const proxies = entry.Service.Kind === 'connect-proxy' ? [entry] : entry.sidecars;
  const addresses = Object.entries(entry.Service.TaggedAddresses ?? {}).map(
    ([tag, a]) => [tag, hostPort(a.Address, a.Port)] as const,
  );
  const paths = proxies
    .flatMap((proxy) => proxy.Service.Proxy?.Expose?.Paths ?? [])
    .map((p) => [`Port ${p.ListenerPort}`, `${p.Path} on local port ${p.LocalPathPort} (${p.Protocol || 'http'})`] as const);
  return [
    { name: 'health-checks', title: 'Health checks', content: <Checks checks={entry.Checks} /> },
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
  const { query, instances } = useService(name);
  const entry = instances.find((e) => sameName(e.Node.Node, node) && sameName(e.Service.ID, id));
  return (
    <Page
      title={id}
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
              <InstanceFacts entry={entry} />
              <TabPanels base={instanceHref(entry)} selected={tab} panels={panels(entry)} />
            </>
          ) : (
            <Empty title="Instance not found">It is not registered on {node}, or your token cannot read it.</Empty>
          )
        }
      </QueryState>
    </Page>
  );
}

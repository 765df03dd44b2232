import { useEffect } from 'preact/hooks';
import { withParams } from '../../api/client';
import { href, navigate } from '../../app/router';
import { DNSName } from '../../catalog/Details';
import { statusOf, tally } from '../../catalog/health';
import { HistoryList } from '../../catalog/history/HistoryList';
import { useHistory } from '../../catalog/history/useHistory';
import { Instances } from '../../catalog/Instances';
import { SyncStoppedNotices } from '../../catalog/KubernetesSync';
import { kindTitles } from '../../catalog/names';
import { OriginBadge } from '../../catalog/Origin';
import { StatusCounts } from '../../catalog/Status';
import { TabPanels } from '../../catalog/TabPanels';
import type { Entry } from '../../catalog/types';
import { NodeLink } from '../../components/NodeLink';
import { Card, Facts, Page } from '../../components/Page';
import { QueryState } from '../../components/States';
import { DashboardLink } from './DashboardLink';
import { LinkedServices } from './LinkedServices';
import { Routing } from './routing/Routing';
import { ServiceTags } from './ServiceTags';
import { Topology } from './topology/Topology';
import { Upstreams } from './Upstreams';
import { useService, type MeshEntry } from './useService';

const nodeColumn = {
  title: 'Node',
  sortKey: ({ Node }: Entry) => Node.Node,
  cell: ({ Node }: Entry) => (
    <>
      <NodeLink node={Node.Node} /> <OriginBadge node={Node} />
    </>
  ),
};

/** Loads the history only while its tab is open. */
function ServiceInstances({ entries }: { entries: (Entry & Partial<MeshEntry>)[] }) {
  const sidecar = entries.find((entry) => entry.sidecars?.length)?.sidecars?.[0];
  const history = useHistory({ service: entries[0]?.Service.Service, sidecar: sidecar?.Service.Service });
  return <Instances entries={entries} parent={nodeColumn} history={history} />;
}

export function ServicePage({ name, tab }: { name: string; tab?: string }) {
  const { query, instances, proxies } = useService(name);
  const intentions = withParams(href('intentions'), { search: name });
  useEffect(() => {
    if (tab === 'intentions') navigate(intentions, { replace: true });
  }, [tab, intentions]);
  const kind = instances[0]?.Service.Kind ?? '';
  const destination = instances[0]?.Service.Proxy?.DestinationServiceName;
  const sidecars = [...instances, ...proxies].filter((entry) => entry.Service.Kind === 'connect-proxy');
  const health = tally(instances.map((entry) => statusOf(entry.Checks)));
  const linked = { title: 'Linked services', content: <LinkedServices gateway={name} /> };
  const panels = [
    { name: 'instances', title: 'Instances', content: <ServiceInstances entries={instances} /> },
    {
      name: 'topology',
      title: 'Topology',
      hidden: kind !== '' && kind !== 'ingress-gateway',
      content: <Topology service={name} kind={kind} health={health} />,
    },
    { name: 'routing', title: 'Routing', hidden: kind !== '', content: <Routing service={name} /> },
    { name: 'proxies', title: 'Proxies', hidden: !proxies.length, content: <ServiceInstances entries={proxies} /> },
    kind === 'ingress-gateway'
      ? { name: 'upstreams', ...linked }
      : { name: 'upstreams', title: 'Upstreams', hidden: !sidecars.length, content: <Upstreams proxies={sidecars} /> },
    { name: 'services', hidden: kind !== 'terminating-gateway', ...linked },
    { name: 'history', title: 'History', content: <HistoryList service={name} /> },
    { name: 'tags', title: 'Tags and metadata', content: <ServiceTags instances={instances} /> },
  ];
  return (
    <Page
      title={name}
      breadcrumbs={[{ title: 'Services', href: href('services') }]}
      actions={
        <>
          <DashboardLink service={name} />
          <a class="button" href={intentions}>
            View intentions
          </a>
        </>
      }
    >
      <QueryState query={query}>
        {() => (
          <>
            <SyncStoppedNotices nodes={instances.map((entry) => entry.Node)} />
            <Card>
              <Facts
                facts={[
                  ['Instances', instances.length.toLocaleString()],
                  ['Health', <StatusCounts counts={health} />],
                  ['Type', kindTitles[kind]],
                  ['Proxy for', destination && <a href={href('services', destination)}>{destination}</a>],
                  ['DNS name', <DNSName kind="service" name={name} />],
                ]}
              />
            </Card>
            <TabPanels base={href('services', name)} selected={tab} panels={panels} />
          </>
        )}
      </QueryState>
    </Page>
  );
}

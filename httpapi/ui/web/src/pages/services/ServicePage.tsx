import type { ComponentChildren } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { withParams } from '../../api/client';
import { href, navigate } from '../../app/router';
import { DNSName } from '../../catalog/Details';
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
import { Loading, QueryState } from '../../components/States';
import { DashboardLink } from './DashboardLink';
import { LinkedServices } from './LinkedServices';
import { Routing } from './routing/Routing';
import { ServiceTags } from './ServiceTags';
import { Topology } from './topology/Topology';
import { ServiceUpstreams } from './Upstreams';
import { instanceCount, useService, type List, type ListProps } from './useService';

const nodeColumn = {
  title: 'Node',
  sortKey: true as const,
  cell: ({ Node }: Entry) => (
    <>
      <NodeLink node={Node.Node} /> <OriginBadge node={Node} />
    </>
  ),
};

/** Loads the history only while its tab is open. */
function ServiceInstances({ details, paging }: ListProps) {
  const entries = details.Entries ?? [];
  // A search without matches keeps the history that is loaded.
  const service = useRef<string>(undefined);
  service.current = entries[0]?.Service.Service ?? service.current;
  const history = useHistory({
    service: service.current,
    sidecar: details.List === 'instances' ? details.Sidecar : undefined,
    on: [...new Set(entries.map((entry) => entry.Node.Node))].sort(),
  });
  return <Instances entries={entries} parent={nodeColumn} history={history} page={{ counts: details, paging }} />;
}

/** The list that a tab shows. An unknown tab shows the instances. */
function listOf(tab = ''): List | undefined {
  if (tab === 'proxies' || tab === 'tags' || tab === 'upstreams') return tab;
  return ['topology', 'routing', 'services', 'history'].includes(tab) ? undefined : 'instances';
}

function panels(name: string, props: ListProps) {
  const { Kind: kind, Health, ProxyCount, SidecarCount, List } = props.details;
  // After a change of the tab, the result still has the rows of the previous one.
  const once = (list: List, content: ComponentChildren) => (List === list ? content : <Loading />);
  const linked = { title: 'Linked services', content: <LinkedServices gateway={name} /> };
  return [
    { name: 'instances', title: 'Instances', content: once('instances', <ServiceInstances {...props} />) },
    {
      name: 'topology',
      title: 'Topology',
      hidden: kind !== '' && kind !== 'ingress-gateway',
      content: <Topology service={name} kind={kind} health={Health} />,
    },
    { name: 'routing', title: 'Routing', hidden: kind !== '', content: <Routing service={name} /> },
    { name: 'proxies', title: 'Proxies', hidden: !ProxyCount, content: once('proxies', <ServiceInstances {...props} />) },
    kind === 'ingress-gateway'
      ? { name: 'upstreams', ...linked }
      : {
          name: 'upstreams',
          title: 'Upstreams',
          hidden: !SidecarCount,
          content: once('upstreams', <ServiceUpstreams {...props} />),
        },
    { name: 'services', hidden: kind !== 'terminating-gateway', ...linked },
    { name: 'history', title: 'History', content: <HistoryList service={name} /> },
    { name: 'tags', title: 'Tags and metadata', content: once('tags', <ServiceTags {...props} />) },
  ];
}

export function ServicePage({ name, tab }: { name: string; tab?: string }) {
  const list = listOf(tab);
  const query = useService(name, list);
  const tabs = query.data ? panels(name, { details: query.data, paging: query }) : [];
  const intentions = withParams(href('intentions'), { search: name });
  const isHidden = tabs.some((panel) => panel.name === tab && panel.hidden);
  useEffect(() => {
    if (tab === 'intentions') navigate(intentions, { replace: true });
    else if (isHidden) navigate(href('services', name), { replace: true });
  }, [name, tab, intentions, isHidden]);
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
      {/* A tab without a list says itself whether ACLs hide results. */}
      <QueryState query={{ ...query, filtered: list && query.filtered }}>
        {(details) => (
          <>
            <SyncStoppedNotices synced={details.SyncedNodes} />
            <Card>
              <Facts
                facts={[
                  ['Instances', instanceCount(details).toLocaleString()],
                  ['Health', <StatusCounts counts={details.Health} />],
                  ['Type', kindTitles[details.Kind]],
                  ['Proxy for', details.ProxyFor && <a href={href('services', details.ProxyFor)}>{details.ProxyFor}</a>],
                  ['DNS name', <DNSName kind="service" name={name} />],
                ]}
              />
            </Card>
            <TabPanels base={href('services', name)} selected={tab} panels={tabs} />
          </>
        )}
      </QueryState>
    </Page>
  );
}

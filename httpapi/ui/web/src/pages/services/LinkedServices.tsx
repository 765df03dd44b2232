import { apiPath } from '../../api/client';
import { useQuery } from '../../api/useQuery';
import { href } from '../../app/router';
import { SearchTable } from '../../catalog/SearchTable';
import type { ServiceSummary } from '../../catalog/types';
import { Empty, QueryState } from '../../components/States';
import { ConsulServersNotice, lacksSummaries } from './ConsulServers';
import { healthColumn, healthRows, serviceStatuses, withInstanceHealth } from './serviceHealth';

/** The services behind an ingress or terminating gateway. */
export function LinkedServices({ gateway }: { gateway: string }) {
  const query = useQuery<ServiceSummary[] | null>(apiPath`/v1/internal/ui/gateway-services-nodes/${gateway}`, {
    params: withInstanceHealth,
    blocking: true,
  });
  const rows = healthRows(query.data);
  if (lacksSummaries(query)) return <ConsulServersNotice missing="this gateway’s services" />;
  return (
    <QueryState query={query}>
      {() => (
        <SearchTable
          label="Linked services"
          rows={rows}
          rowKey={(s) => s.Name}
          terms={(s) => [s.Name, s.Tags, s.GatewayConfig.Addresses]}
          health={serviceStatuses}
          columns={[
            {
              title: 'Service',
              cell: (s) => (
                <>
                  <a href={href('services', s.Name)}>{s.Name}</a>
                  <div class="muted">{s.GatewayConfig.Addresses?.join(', ')}</div>
                </>
              ),
            },
            healthColumn(rows),
            { title: 'Instances', class: 'end', cell: (s) => s.InstanceCount.toLocaleString() },
          ]}
          empty={
            <Empty title="No linked services">
              List them in the gateway’s <a href={href('config')}>config entry</a>.
            </Empty>
          }
        />
      )}
    </QueryState>
  );
}

import { useQuery } from '../../api/useQuery';
import { route } from '../../app/router';
import { settings } from '../../app/settings';
import { count } from '../../components/format';

const statusFailed = 4;

/** Names the servers that gossip reports as failed. The agent knows them without a leader, but only in its own datacenter. */
export function UnreachableServers() {
  const { data, error } = useQuery<{ Name: string; Addr: string }[]>(
    route.value.dc === settings.Datacenter ? '/v1/agent/members' : null,
    { params: { filter: `Tags.role == "consul" and Status == ${statusFailed}` }, poll: 2000, stopIfDenied: true },
  );
  if (error || !data?.length) return null;
  return (
    <div class="notice critical" role="note" aria-label="Unreachable servers">
      <strong>
        {settings.Node} cannot reach {count(data.length, 'server')}
      </strong>
      {data
        .map(({ Name, Addr }) => `${Name} (${Addr})`)
        .sort()
        .join(', ')}
    </div>
  );
}

import { useQuery } from '../../api/useQuery';
import { route } from '../../app/router';
import { settings } from '../../app/settings';
import { count } from '../../components/format';

const statusFailed = 4;

interface Member {
  Name: string;
  Addr: string;
  Status: number;
  Unreachable?: boolean;
}

/** Polls the servers that have failed or answer no ping. The agent knows them without a leader, but only in its own datacenter. */
export function useUnreachableServers() {
  const { data, error } = useQuery<Member[]>(route.value.dc === settings.Datacenter ? '/v1/agent/members' : null, {
    params: { filter: 'Tags.role == "consul"', ping: true },
    poll: 2000,
    stopIfDenied: true,
    urgent: true,
  });
  return error || !data ? [] : data.filter((server) => server.Unreachable || server.Status === statusFailed);
}

export function UnreachableServers({ servers }: { servers: Member[] }) {
  if (!servers.length) return null;
  return (
    <div class="notice critical" role="note" aria-label="Unreachable servers">
      <strong>
        {settings.Node} cannot reach {count(servers.length, 'server')}
      </strong>
      {servers
        .map(({ Name, Addr }) => `${Name} (${Addr})`)
        .sort()
        .join(', ')}
    </div>
  );
}

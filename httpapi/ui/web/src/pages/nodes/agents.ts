import { useQuery } from '../../api/useQuery';
import { route } from '../../app/router';
import { settings } from '../../app/settings';
import { hostPort } from '../../catalog/names';

/** A row of /v1/agent/members?releases. */
interface Member {
  Name: string;
  Addr: string;
  Status: number;
  Tags: Record<string, string>;
  Release?: string;
}

const statusLeft = 3;

function version({ Release, Tags: { build = '' } }: Member) {
  if (Release) return `Lictor ${Release}`;
  return `Consul ${build.split(':')[0]}`;
}

/** Selects rows by a name. Special characters become wildcards, which need no quoting and at worst select a few more. */
export const nameFilter = (field: string, names: string[]) =>
  `${field} matches "^(${names
    .toSorted()
    .map((name) => name.replace(/[^\w-]/gu, '.'))
    .join('|')})$"`;

/**
 * Describes the agents of the given nodes, by node name. External nodes are missing. The result is undefined for another
 * datacenter, because an agent knows only its own gossip pool.
 */
export function useAgents(nodes: string[]) {
  const local = route.value.dc === settings.Datacenter;
  const members = useQuery<Member[]>(local && nodes.length ? '/v1/agent/members' : null, {
    params: { releases: true, filter: nameFilter('Name', nodes) },
    poll: 10_000,
  });
  const leader = useQuery<string>(local ? '/v1/status/leader' : null, { poll: 3000 });
  if (!local) return undefined;
  const isLeader = (m: Member) => !leader.error && hostPort(m.Addr, Number(m.Tags.port)) === leader.data;
  const present = members.data?.filter((m) => m.Status !== statusLeft);
  return new Map(present?.map((m) => [m.Name, { version: version(m), leader: isLeader(m) }]));
}

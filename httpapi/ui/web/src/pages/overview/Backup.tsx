import type { Query } from '../../api/useQuery';
import { settings } from '../../app/settings';
import { Badge } from '../../components/Badge';
import { formatTime } from '../../components/format';
import { Empty } from '../../components/States';
import type { Check } from './check';
import { QueryCard } from './QueryCard';

export const backupService = settings.BackupService || 'consul-snapshot';

/** Shows the health check through which the leader reports scheduled snapshots. */
export function Backup({ query }: { query: Query<{ 'service-checks': Check[] }> }) {
  return (
    <QueryCard title="Last backup" query={query} needs="service:read">
      {({ 'service-checks': [check] }) => {
        if (!check) {
          return (
            <Empty title="No scheduled backup found">
              Configure <code>snapshot_agent</code> on the servers.
              {settings.ACLs && ` Your token must be able to read the ${backupService} service and the leader's node.`}
            </Empty>
          );
        }
        const time = / from (\d{4}-\S+Z):/.exec(check.Output)?.[1];
        return (
          <>
            <p class="row">
              <Badge tone={check.Status}>{check.Status}</Badge>
              {time && <time dateTime={time}>{formatTime(time)}</time>}
            </p>
            <p class="muted">{check.Output}</p>
          </>
        );
      }}
    </QueryCard>
  );
}

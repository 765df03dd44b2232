import { useMemo } from 'preact/hooks';
import { useQuery } from '../../api/useQuery';
import { settings } from '../../app/settings';
import { historyPath, toHistory, type HealthEvent, type History } from '../../catalog/history/events';
import { EventTable } from '../../catalog/history/EventTable';
import { Card } from '../../components/Page';
import { Empty } from '../../components/States';

const shown = 20;

/** Follows the newest events of the datacenter. Older failures are read less often. */
export function useRecentHistory() {
  const { data, error } = useQuery<HealthEvent[]>(historyPath, { params: { limit: 100 }, blocking: true });
  const params = { latest: true, failing: true };
  const failures = useQuery<HealthEvent[]>(historyPath, { params, poll: 15_000 });
  const older = failures.error ? undefined : failures.data;
  return useMemo(() => (data && !error ? toHistory([data, older ?? []]) : undefined), [data, error, older]);
}

/** It is hidden while the history is off. */
export function RecentChanges({ history }: { history?: History }) {
  if (!history) return null;
  return (
    <Card title="Recent changes">
      <EventTable
        label="Recent changes"
        events={history.events.slice(-shown).reverse()}
        empty={<Empty title={settings.ACLs ? 'No changes are visible to your token' : 'No changes recorded'} />}
      />
    </Card>
  );
}

import { useState } from 'preact/hooks';
import { useQuery } from '../../api/useQuery';
import { Empty, QueryState } from '../../components/States';
import { EventTable, HistoryUnavailable } from './EventTable';
import { historyPath, type HealthEvent } from './events';

const pageSize = 50;

/** Pages through the events of a service, a node or one instance. The first page is live. */
export function HistoryList({ service, node, serviceID }: { service?: string; node?: string; serviceID?: string }) {
  const [cursors, setCursors] = useState<string[]>([]);
  const query = useQuery<HealthEvent[]>(historyPath, {
    params: { service, node, 'service-id': serviceID, limit: pageSize, cursor: cursors.at(-1) },
    blocking: cursors.length === 0,
  });
  const { data, error, nextCursor } = query;
  return (
    <>
      {error && !data ? (
        <HistoryUnavailable error={error} />
      ) : (
        <QueryState query={query}>
          {(events) => (
            <EventTable
              label="History"
              events={events}
              oneOwner={Boolean(serviceID)}
              empty={
                <Empty title="No changes recorded">Changes appear here until they exceed the history’s age or size limit.</Empty>
              }
            />
          )}
        </QueryState>
      )}
      {(cursors.length > 0 || nextCursor) && (
        <nav class="row end" aria-label="History pages">
          <span class="muted">Page {cursors.length + 1}</span>
          <button disabled={cursors.length === 0} onClick={() => setCursors(cursors.slice(0, -1))}>
            Newer
          </button>
          <button disabled={!nextCursor} onClick={() => nextCursor && setCursors([...cursors, nextCursor])}>
            Older
          </button>
        </nav>
      )}
    </>
  );
}

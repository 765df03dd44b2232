import { apiPath, send } from '../../api/client';
import { useAction } from '../../api/useAction';
import { useQuery } from '../../api/useQuery';
import { IfAllowed } from '../../auth/IfAllowed';
import { SearchTable } from '../../catalog/SearchTable';
import { Tags } from '../../components/Badge';
import { confirmAction } from '../../components/Dialog';
import { Empty, ErrorNotice, QueryState } from '../../components/States';
import { toast } from '../../components/Toast';

interface Session {
  ID: string;
  Name: string;
  TTL: string;
  /** In nanoseconds. */
  LockDelay: number;
  Behavior: string;
  Checks?: string[];
  NodeChecks: string[] | null;
  ServiceChecks: { ID: string }[] | null;
}

const checkIDs = (s: Session) => [
  ...new Set([s.Checks, s.NodeChecks, s.ServiceChecks?.map((c) => c.ID)].flatMap((ids) => ids ?? [])),
];

export function Sessions({ node }: { node: string }) {
  const query = useQuery<Session[] | null>(apiPath`/v1/session/node/${node}`, { blocking: true });
  const action = useAction();
  async function invalidate({ ID, Name, Behavior }: Session) {
    const detail = `The keys locked by ${Name || ID} will be ${Behavior === 'delete' ? 'deleted' : 'released'}.`;
    if (!(await confirmAction({ title: 'Invalidate this session?', detail, action: 'Invalidate' }))) return;
    action.run(async () => {
      await send(apiPath`/v1/session/destroy/${ID}`, { method: 'PUT' });
      toast('Session invalidated');
    });
  }
  return (
    <>
      <ErrorNotice error={action.error} />
      <QueryState query={query}>
        {(sessions) => (
          <SearchTable
            label="Sessions"
            rows={sessions ?? []}
            rowKey={(s) => s.ID}
            terms={(s) => [s.ID, s.Name]}
            columns={[
              {
                title: 'Session',
                cell: (s) => (
                  <>
                    <div>{s.Name}</div>
                    <code class="muted">{s.ID}</code>
                  </>
                ),
              },
              { title: 'TTL', cell: (s) => s.TTL || 'None' },
              { title: 'Lock delay', class: 'wide-only', cell: (s) => `${s.LockDelay / 1e9}s` },
              { title: 'Behavior', class: 'wide-only', cell: (s) => s.Behavior },
              { title: 'Checks', class: 'wide-only', cell: (s) => <Tags tags={checkIDs(s)} /> },
              {
                title: 'Actions',
                class: 'end',
                cell: (s) => (
                  <IfAllowed to={[['session', 'write', node]]}>
                    <button
                      class="small danger"
                      aria-label={`Invalidate ${s.Name || s.ID}`}
                      disabled={action.busy}
                      onClick={() => void invalidate(s)}
                    >
                      Invalidate
                    </button>
                  </IfAllowed>
                ),
              },
            ]}
            empty={<Empty title="No sessions">Applications create sessions to lock keys and elect leaders.</Empty>}
          />
        )}
      </QueryState>
    </>
  );
}

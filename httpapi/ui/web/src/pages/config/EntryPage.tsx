import { useAction } from '../../api/useAction';
import { useQuery } from '../../api/useQuery';
import { href, navigate } from '../../app/router';
import { Managed } from '../../apply/Managed';
import { IfAllowed } from '../../auth/IfAllowed';
import { Badge } from '../../components/Badge';
import { confirmAction } from '../../components/Dialog';
import { Page } from '../../components/Page';
import { ErrorNotice, QueryState } from '../../components/States';
import { toast } from '../../components/Toast';
import { breadcrumbs, deleteEntry, entryPath, writePermission, type Entry } from './entries';
import { EntryForm } from './EntryForm';
import { kinds } from './kinds';

export function EntryPage({ kind, name }: { kind: string; name: string }) {
  const query = useQuery<Entry | null>(entryPath(kind, name), { blocking: true, optional: true });
  const entry = query.data;
  const id = `${kind}/${name}`;
  const { run, error } = useAction();
  async function remove(entry: Entry) {
    if (
      !(await confirmAction({
        title: 'Delete config entry?',
        detail: (
          <div class="stack">
            <p>This deletes {id}.</p>
            <Managed subject={{ entry: id }} />
          </div>
        ),
        scope: 'global',
        action: 'Delete',
      }))
    )
      return;
    await deleteEntry(entry);
    toast('Config entry deleted');
    navigate(href('config'));
  }
  return (
    <Page
      title={name}
      breadcrumbs={breadcrumbs()}
      subtitle={
        <>
          <Badge tone="info">{kind}</Badge>
          {kinds.get(kind)?.purpose}
        </>
      }
      actions={
        entry && (
          <IfAllowed to={[writePermission(kind, name)]}>
            <button class="danger" onClick={() => run(() => remove(entry))}>
              Delete
            </button>
          </IfAllowed>
        )
      }
    >
      <ErrorNotice error={error} />
      <Managed subject={{ entry: id }} />
      <QueryState query={query}>{(stored) => <EntryForm stored={stored} />}</QueryState>
    </Page>
  );
}

import { useRef, useState } from 'preact/hooks';
import { useAction } from '../../../api/useAction';
import { IfAllowed } from '../../../auth/IfAllowed';
import { useAllowed } from '../../../auth/permissions';
import { Badge } from '../../../components/Badge';
import { Select } from '../../../components/Form';
import { count } from '../../../components/format';
import { Card } from '../../../components/Page';
import { Empty, ErrorNotice, QueryState } from '../../../components/States';
import { Table } from '../../../components/Table';
import { toast } from '../../../components/Toast';
import { ContentDiff } from '../ContentDiff';
import { fromBase64 } from '../encoding';
import { download } from '../files';
import { baseName, folderHref, historyHref, parentOf } from '../paths';
import { ReviewDialog } from '../ReviewDialog';
import { contentOf, sameContent, type Entry } from '../store';
import { confirmPurge, contentAt, isDeletion, rollBack, type Revision } from './api';
import { revisionColumns } from './columns';
import { useHistory } from './useHistory';

interface Props {
  name: string;
  entry: Entry | null;
  refresh: () => Promise<void>;
}

function Revisions({ name, entry, refresh, revisions }: Props & { revisions: Revision[] }) {
  const [selection, setSelection] = useState<{ from?: number; to?: number }>({});
  const [rollback, setRollback] = useState<{ revision: Revision; before: Entry | null }>();
  const writable = useAllowed([['key', 'write', name]]);
  const comparison = useRef<HTMLDivElement>(null);
  const to = revisions.find(({ Index }) => Index === selection.to) ?? revisions[0];
  if (!to) return <Empty title="No revisions yet">The next write to this key will appear here.</Empty>;
  const from = revisions.find(({ Index }) => (selection.from === undefined ? Index < to.Index : Index === selection.from));
  const options = revisions.map(({ Index }): [string, string] => [String(Index), `Revision ${Index}`]);
  const isCurrent = (revision: Revision) => entry !== null && revision === revisions[0];
  const action = entry ? 'Roll back' : 'Restore';

  function compare({ Index }: Revision) {
    setSelection({ to: Index });
    comparison.current?.scrollIntoView({ block: 'nearest' });
  }
  async function apply(revision: Revision, before: Entry | null, note: string) {
    await rollBack(revision, sameContent(before, entry) ? entry : before, note);
    setSelection({});
    toast(`Restored revision ${revision.Index} of ${name}`);
    await refresh();
  }
  const buttons = (revision: Revision) => (
    <div class="row end kv-buttons">
      {writable && !isDeletion(revision) && !isCurrent(revision) && (
        <button
          class="small"
          aria-label={`${action} to revision ${revision.Index}`}
          onClick={() => setRollback({ revision, before: entry })}
        >
          {action}
        </button>
      )}
      <button class="small" aria-label={`Diff of revision ${revision.Index}`} onClick={() => compare(revision)}>
        Diff
      </button>
    </div>
  );
  return (
    <>
      <div class="kv-scroll">
        <Table
          label="Revisions"
          rows={revisions}
          rowKey={({ Index }) => String(Index)}
          empty={null}
          columns={[
            {
              title: 'Revision',
              cell: (revision) => (
                <span class="row">
                  {revision.Index} {isCurrent(revision) && <Badge tone="passing">Current</Badge>}
                </span>
              ),
            },
            ...revisionColumns,
            { title: 'Actions', class: 'end', cell: buttons },
          ]}
        />
      </div>
      <div ref={comparison}>
        <Card
          title="Compare"
          actions={
            <div class="row">
              <Select
                compact
                label="Compare from"
                value={String(from?.Index ?? 0)}
                options={[...options, ['0', 'Nothing']]}
                onChange={(index) => setSelection({ to: to.Index, from: Number(index) })}
              />
              →
              <Select
                compact
                label="Compare to"
                value={String(to.Index)}
                options={options}
                onChange={(index) => setSelection({ ...selection, to: Number(index) })}
              />
              <button
                disabled={isDeletion(to)}
                onClick={() => download(`${to.Index}-${baseName(name)}`, fromBase64(to.Value ?? ''))}
              >
                Download revision {to.Index}
              </button>
            </div>
          }
        >
          <ContentDiff before={contentAt(from)} after={contentAt(to)} />
        </Card>
      </div>
      {rollback && (
        <ReviewDialog
          name={name}
          title={`${action} ${name} to revision ${rollback.revision.Index}?`}
          action={action}
          before={rollback.before}
          after={contentOf(contentAt(rollback.revision))}
          onConfirm={(note) => apply(rollback.revision, rollback.before, note)}
          onClose={() => setRollback(undefined)}
        >
          {!rollback.revision.TTLKnown && (
            <div class="notice warning">History did not record whether the key had a TTL at this revision.</div>
          )}
        </ReviewDialog>
      )}
    </>
  );
}

export function KeyHistory(props: Props) {
  const { run, error } = useAction();
  const settingsURL = historyHref(folderHref(parentOf(props.name)));
  return (
    <QueryState query={useHistory(props.name)}>
      {({ Setting: setting, Revisions: revisions }) =>
        setting ? (
          <>
            <div class="row spread">
              <p class="muted">
                Retains up to {count(setting.MaxRevisions, 'revision')} for {setting.MaxAge}.{' '}
                <a href={settingsURL}>History settings</a>
              </p>
              <IfAllowed to={[['key', 'write', props.name]]}>
                <button class="danger" disabled={!revisions.length} onClick={() => run(() => confirmPurge(props.name))}>
                  Purge history
                </button>
              </IfAllowed>
            </div>
            <ErrorNotice error={error} />
            <Revisions {...props} revisions={revisions} />
          </>
        ) : (
          <Empty title="History is off for this key">
            To compare and roll back future changes, enable it in the <a href={settingsURL}>history settings</a>.
          </Empty>
        )
      }
    </QueryState>
  );
}

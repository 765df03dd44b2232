import { useState } from 'preact/hooks';
import { request } from '../../../api/client';
import { useAction } from '../../../api/useAction';
import { useQuery } from '../../../api/useQuery';
import { IfAllowed } from '../../../auth/IfAllowed';
import { Bar } from '../../../components/Bar';
import { confirmAction } from '../../../components/Dialog';
import { count, formatBytes, formatTime } from '../../../components/format';
import { Card } from '../../../components/Page';
import { Empty, ErrorNotice, QueryState } from '../../../components/States';
import { Table } from '../../../components/Table';
import { toast } from '../../../components/Toast';
import { confirmPurge, historyPath, type Setting } from './api';
import { SettingDialog } from './SettingDialog';

const nameOf = ({ Prefix }: Setting) => Prefix || 'all keys';

const overlap = (a: string, b: string) => a.startsWith(b) || b.startsWith(a);

async function disable(setting: Setting, all: Setting[]) {
  const others = all.filter(({ Prefix }) => Prefix !== setting.Prefix && overlap(Prefix, setting.Prefix));
  const detail = (
    <div class="stack">
      <p>This removes the setting and deletes its revisions. Current values stay.</p>
      {others.map((other) => (
        <div key={other.Prefix} class="notice warning">
          The setting for {nameOf(other)} still records keys under this prefix.
        </div>
      ))}
    </div>
  );
  if (!(await confirmAction({ title: `Disable history for ${nameOf(setting)}?`, detail, action: 'Disable' }))) return;
  await request(historyPath('settings', setting.Prefix), { method: 'DELETE' });
  toast(`Removed the history setting for ${nameOf(setting)}`);
}

function Size({ MaxBytes, Usage }: Setting) {
  if (!Usage) return <>{formatBytes(MaxBytes)}</>;
  return (
    <>
      {formatBytes(Usage.Bytes)} of {formatBytes(MaxBytes)}
      <Bar share={Usage.Bytes / MaxBytes} tone={Usage.Evicted ? 'warning' : undefined} />
    </>
  );
}

function EvictionWarning(setting: Setting) {
  const { Evicted, LastEviction } = setting.Usage ?? {};
  if (!Evicted) return null;
  return (
    <div class="notice warning">
      The size limit for {nameOf(setting)} has evicted {count(Evicted, 'revision')}
      {LastEviction && `, most recently on ${formatTime(LastEviction)}`}. Raise the total size to be able to roll back further.
    </div>
  );
}

/** A stored prefix such as / or app/* looks as if it covered more keys than it does. */
function PrefixCell({ Prefix }: Setting) {
  if (!Prefix) return <>All keys</>;
  return (
    <>
      <code class="kv-name">{Prefix}</code>
      {Prefix.startsWith('/') && <div class="muted">Covers only names that start with a slash</div>}
      {Prefix.endsWith('*') && <div class="muted">Not a pattern: covers only names with this *</div>}
    </>
  );
}

/** The history settings that apply to a folder or to part of it. */
export function Settings({ folder }: { folder: string }) {
  const query = useQuery<Setting[]>('/v1/kv-history/settings', { blocking: true });
  const [dialog, setDialog] = useState<{ setting?: Setting }>();
  const { run, error } = useAction();
  const rows = query.data?.filter(({ Prefix }) => overlap(Prefix, folder)) ?? [];
  const buttons = (setting: Setting) => (
    <IfAllowed
      to={[
        ['operator', 'write'],
        ['key', 'write-prefix', setting.Prefix],
      ]}
    >
      <div class="row end kv-buttons">
        <button class="small" aria-label={`Edit ${nameOf(setting)}`} onClick={() => setDialog({ setting })}>
          Edit
        </button>
        <button
          class="small danger"
          aria-label={`Disable ${nameOf(setting)}`}
          onClick={() => run(() => disable(setting, query.data ?? []))}
        >
          Disable
        </button>
      </div>
    </IfAllowed>
  );
  return (
    <Card
      title="History settings"
      actions={
        <div class="row">
          <IfAllowed
            to={[
              ['operator', 'write'],
              ['key', 'write-any', folder],
            ]}
          >
            <button onClick={() => setDialog({})}>{rows.length ? 'Add prefix' : 'Enable history'}</button>
          </IfAllowed>
          <IfAllowed to={[['key', 'write-prefix', folder]]}>
            <button class="danger" onClick={() => run(() => confirmPurge(folder, { recurse: true }))}>
              Purge history
            </button>
          </IfAllowed>
        </div>
      }
    >
      <ErrorNotice error={error} />
      {rows.map((setting) => (
        <EvictionWarning key={setting.Prefix} {...setting} />
      ))}
      <QueryState query={query}>
        {() => (
          <Table
            label="Prefixes"
            rows={rows}
            rowKey={({ Prefix }) => Prefix}
            empty={
              <Empty title="No history settings here">
                History is off by default, because old values may be secrets. Only settings that you may read are listed.
              </Empty>
            }
            columns={[
              { title: 'Prefix', cell: (setting) => <PrefixCell {...setting} /> },
              { title: 'Revisions per key', cell: ({ MaxRevisions }) => MaxRevisions },
              { title: 'Maximum age', class: 'wide-only', cell: ({ MaxAge }) => MaxAge },
              { title: 'Total size', class: 'wide-only', cell: (setting) => <Size {...setting} /> },
              { title: 'Actions', class: 'end', cell: buttons },
            ]}
          />
        )}
      </QueryState>
      {rows.length > 1 && <p class="muted">The longest matching prefix applies to a key.</p>}
      {dialog && <SettingDialog {...dialog} folder={folder} settings={query.data ?? []} onClose={() => setDialog(undefined)} />}
    </Card>
  );
}

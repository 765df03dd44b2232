import { useState } from 'preact/hooks';
import { useAction } from '../../api/useAction';
import { mayLeave, navigate } from '../../app/router';
import { Managed } from '../../apply/Managed';
import { IfAllowed } from '../../auth/IfAllowed';
import { Badge } from '../../components/Badge';
import { Page, Tabs } from '../../components/Page';
import { ErrorNotice, QueryState } from '../../components/States';
import { CopyDialog, type CopyMode } from './CopyDialog';
import { confirmDeleteKey } from './deletion';
import { KeyHistory } from './history/KeyHistory';
import { KeyEditor } from './KeyEditor';
import { KeyFacts } from './KeyFacts';
import { baseName, breadcrumbs, folderHref, historyHref, keyHref, parentOf } from './paths';
import { useEntry } from './useEntry';

export function KeyPage({ name, showHistory }: { name: string; showHistory: boolean }) {
  const query = useEntry(name);
  const [mode, setMode] = useState<CopyMode>();
  const { run, error } = useAction();
  const entry = query.data;
  async function remove() {
    if (entry && (await confirmDeleteKey(entry))) navigate(folderHref(parentOf(name)));
  }
  return (
    <Page
      title={baseName(name)}
      breadcrumbs={breadcrumbs(parentOf(name))}
      subtitle={
        (entry?.Session || entry?.TTL) && (
          <>
            {entry.Session && <Badge tone="warning">Locked</Badge>}
            {entry.TTL && <Badge tone="info">TTL {entry.TTL}</Badge>}
          </>
        )
      }
      actions={
        entry && (
          <>
            <IfAllowed to={[['key', 'write-any']]}>
              <button onClick={() => mayLeave() && setMode('Copy')}>Copy</button>
            </IfAllowed>
            <IfAllowed to={[['key', 'write', name]]}>
              <button onClick={() => mayLeave() && setMode('Move')}>Move</button>
              <button class="danger" onClick={() => run(remove)}>
                Delete
              </button>
            </IfAllowed>
          </>
        )
      }
    >
      <Tabs
        tabs={[
          { title: 'Value', href: keyHref(name), current: !showHistory },
          { title: 'History', href: historyHref(keyHref(name)), current: showHistory },
        ]}
      />
      <ErrorNotice error={error} />
      <Managed subject={{ key: name }} />
      <QueryState query={query}>
        {(current) =>
          showHistory ? (
            <KeyHistory name={name} entry={current} refresh={query.refresh} />
          ) : (
            <>
              {!current && (
                <div class="notice info">
                  <p>
                    This key does not exist. Save a value to create it, look for a deleted value in its history, or{' '}
                    <a href={folderHref(`${name}/`)}>open the folder of this name</a>.
                  </p>
                </div>
              )}
              <KeyEditor name={name} entry={current} refresh={query.refresh} />
              {current && <KeyFacts entry={current} />}
            </>
          )
        }
      </QueryState>
      {mode && <CopyDialog mode={mode} source={name} onClose={() => setMode(undefined)} />}
    </Page>
  );
}

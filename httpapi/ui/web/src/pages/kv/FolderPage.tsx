import { useState } from 'preact/hooks';
import { useAction } from '../../api/useAction';
import { navigate } from '../../app/router';
import { IfAllowed } from '../../auth/IfAllowed';
import { confirmAction } from '../../components/Dialog';
import { count } from '../../components/format';
import { Page, Tabs } from '../../components/Page';
import { ErrorNotice } from '../../components/States';
import { toast } from '../../components/Toast';
import { CopyDialog, type CopyMode } from './CopyDialog';
import { confirmDeleteFolder } from './deletion';
import { formatExport } from './exportFormat';
import { download } from './files';
import { FolderHistory } from './history/FolderHistory';
import { ImportDialog } from './ImportDialog';
import { KeyTree } from './KeyTree';
import { baseName, breadcrumbs, createHref, folderHref, historyHref, parentOf } from './paths';
import { readTree } from './store';

async function exportFolder(folder: string) {
  const { entries, filtered } = await readTree(folder);
  const detail = 'Keys that your token cannot read will be missing from the file.';
  if (filtered && !(await confirmAction({ title: 'Export only some keys?', detail, action: 'Export' }))) return;
  download(`${folder.replaceAll('/', '-')}kv.json`, formatExport(entries));
  toast(`Exported ${count(entries.length, 'key')}`);
}

export function FolderPage({ folder, showHistory }: { folder: string; showHistory: boolean }) {
  const [dialog, setDialog] = useState<CopyMode | 'Import'>();
  const { run, error } = useAction();
  const close = () => setDialog(undefined);
  async function remove() {
    if (await confirmDeleteFolder(folder)) navigate(folderHref(parentOf(folder)));
  }
  return (
    <Page
      title={baseName(folder) || 'Key/Value'}
      breadcrumbs={folder ? breadcrumbs(parentOf(folder)) : undefined}
      actions={
        <>
          <IfAllowed to={[['key', 'write-any']]}>
            <button onClick={() => setDialog('Import')}>Import</button>
          </IfAllowed>
          <button onClick={() => run(() => exportFolder(folder))}>Export</button>
          {folder && (
            <>
              <IfAllowed to={[['key', 'write-any']]}>
                <button onClick={() => setDialog('Copy')}>Copy</button>
              </IfAllowed>
              <IfAllowed to={[['key', 'write-prefix', folder]]}>
                <button onClick={() => setDialog('Move')}>Move</button>
                <button class="danger" onClick={() => run(remove)}>
                  Delete
                </button>
              </IfAllowed>
            </>
          )}
          <IfAllowed to={[['key', 'write-any', folder]]}>
            <a class="button primary" href={createHref(folder)}>
              New key
            </a>
          </IfAllowed>
        </>
      }
    >
      <Tabs
        tabs={[
          { title: 'Keys', href: folderHref(folder), current: !showHistory },
          { title: 'History', href: historyHref(folderHref(folder)), current: showHistory },
        ]}
      />
      <ErrorNotice error={error} />
      {showHistory ? <FolderHistory folder={folder} /> : <KeyTree folder={folder} />}
      {dialog === 'Import' ? (
        <ImportDialog onClose={close} />
      ) : (
        dialog && <CopyDialog recursive mode={dialog} source={folder} onClose={close} />
      )}
    </Page>
  );
}

import { useState } from 'preact/hooks';
import { useAction } from '../../api/useAction';
import { navigate, route } from '../../app/router';
import { IfAllowed } from '../../auth/IfAllowed';
import { confirmAction } from '../../components/Dialog';
import { count } from '../../components/format';
import { Page, Tabs } from '../../components/Page';
import { ErrorNotice } from '../../components/States';
import { toast } from '../../components/Toast';
import { Compare } from './compare/Compare';
import { CopyDialog, type CopyMode } from './CopyDialog';
import { confirmDeleteFolder } from './deletion';
import { formatExport } from './exportFormat';
import { exportFileName } from './exportName';
import { download } from './files';
import { FolderHistory } from './history/FolderHistory';
import { RollbackDialog } from './history/RollbackDialog';
import { ImportDialog } from './ImportDialog';
import { KeyTree } from './KeyTree';
import { baseName, breadcrumbs, compareHref, createHref, folderHref, historyHref, parentOf } from './paths';
import { readExactTree } from './store';

async function exportFolder(folder: string) {
  const { entries, filtered } = await readExactTree(folder);
  const detail = 'Any keys that you may not read will be missing from the file.';
  if (filtered && !(await confirmAction({ title: 'Export only some keys?', detail, action: 'Export', scope: 'none' }))) return;
  download(exportFileName(folder), formatExport(entries));
  toast(`Exported ${count(entries.length, 'key')}${filtered ? ', without any that ACLs hide' : ''}`);
}

export function FolderPage({ folder, tab }: { folder: string; tab: 'keys' | 'history' | 'compare' }) {
  const [dialog, setDialog] = useState<CopyMode | 'Import' | 'Roll back'>();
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
            <button onClick={() => setDialog('Roll back')}>Roll back this folder</button>
            <a class="button primary" href={createHref(folder)}>
              New key
            </a>
          </IfAllowed>
        </>
      }
    >
      <Tabs
        tabs={[
          { title: 'Keys', href: folderHref(folder), current: tab === 'keys' },
          { title: 'History', href: historyHref(folderHref(folder)), current: tab === 'history' },
          { title: 'Compare', href: compareHref({ dc: route.value.dc, folder }), current: tab === 'compare' },
        ]}
      />
      <ErrorNotice error={error} />
      {tab === 'keys' && <KeyTree folder={folder} />}
      {tab === 'history' && <FolderHistory folder={folder} />}
      {tab === 'compare' && <Compare folder={folder} />}
      {dialog === 'Import' && <ImportDialog folder={folder} onClose={close} />}
      {dialog === 'Roll back' && <RollbackDialog folder={folder} onClose={close} />}
      {(dialog === 'Copy' || dialog === 'Move') && <CopyDialog recursive mode={dialog} source={folder} onClose={close} />}
    </Page>
  );
}

import { useState } from 'preact/hooks';
import { useAction } from '../../api/useAction';
import { useEdit } from '../../app/edits';
import { navigate, useUnsavedGuard } from '../../app/router';
import { Managed } from '../../apply/Managed';
import { confirmAction } from '../../components/Dialog';
import { Form, TextField } from '../../components/Form';
import { Card, Page } from '../../components/Page';
import { ErrorNotice } from '../../components/States';
import { toast } from '../../components/Toast';
import { draftContent, type Draft } from './draft';
import { NoteField } from './history/NoteField';
import { asFolder, breadcrumbs, checkNewName, folderHref, keyHref } from './paths';
import { contentOf, writeEntry } from './store';
import { useSaveShortcut } from './useSaveShortcut';
import { ValueFields } from './ValueFields';

export function CreatePage({ prefix }: { prefix: string }) {
  const [edit, setEdit] = useEdit<{ name?: string; draft?: Draft }>();
  const name = edit?.name ?? prefix;
  const draft: Draft = edit?.draft ?? contentOf();
  const setName = (name: string) => setEdit((last) => ({ ...last, name }));
  const setDraft = (draft: Draft) => setEdit((last) => ({ ...last, draft }));
  const [problem, setProblem] = useState<string>();
  const [note, setNote] = useState('');
  const { run, busy, error } = useAction();
  async function create() {
    if (!name) throw new Error('Enter a name for the key.');
    checkNewName(name, prefix);
    const content = draftContent(draft);
    if (problem && !(await confirmAction({ title: 'The value has a syntax error', detail: problem, action: 'Create anyway' })))
      return;
    await writeEntry(name, content, null, note);
    toast(`Created ${name}`);
    navigate(name.endsWith('/') && !content.Value ? folderHref(name) : keyHref(name));
  }
  useUnsavedGuard(name !== prefix || Boolean(draft.text || draft.base64 || draft.Value));
  useSaveShortcut(() => busy || run(create));
  return (
    <Page title="New key" breadcrumbs={breadcrumbs(asFolder(prefix))}>
      <Card>
        <Form error={error} onSubmit={() => run(create)}>
          <TextField
            label="Key"
            refusal={/already exists|leading slash|a name for the key/}
            required
            autofocus
            hint="The full path. End it with / to create a folder."
            value={name}
            onChange={setName}
          />
          <ValueFields name={name} draft={draft} onChange={setDraft} onValidate={setProblem} />
          <Managed subject={{ key: name }} />
          <NoteField name={name} onChange={setNote} />
          <ErrorNotice error={error} />
          <div class="row">
            <button class="primary" disabled={busy}>
              Create
            </button>
            <a class="button" href={folderHref(asFolder(prefix))}>
              Cancel
            </a>
          </div>
        </Form>
      </Card>
    </Page>
  );
}

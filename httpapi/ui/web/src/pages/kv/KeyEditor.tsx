import { useState } from 'preact/hooks';
import { useAction } from '../../api/useAction';
import { useEdit } from '../../app/edits';
import { useUnsavedGuard } from '../../app/router';
import { ReadOnlyNotice } from '../../auth/IfAllowed';
import { useAllowed, type Permission } from '../../auth/permissions';
import { confirmAction } from '../../components/Dialog';
import { Form } from '../../components/Form';
import { Card } from '../../components/Page';
import { ErrorNotice } from '../../components/States';
import { toast } from '../../components/Toast';
import { ContentDiff } from './ContentDiff';
import { draftContent, isStored, merge, type Draft } from './draft';
import { ReviewDialog } from './ReviewDialog';
import { contentOf, sameContent, writeEntry, type Content, type Entry } from './store';
import { useSaveShortcut } from './useSaveShortcut';
import { ValueFields } from './ValueFields';

/** Follows the stored value until the user edits it. After that, only the user can replace the input. */
export function KeyEditor({ name, entry, refresh }: { name: string; entry: Entry | null; refresh: () => Promise<void> }) {
  const [edit, setEdit] = useEdit<{ base: Entry | null; draft: Draft }>();
  const [review, setReview] = useState<{ before: Entry | null; after: Content }>();
  const [problem, setProblem] = useState<string>();
  const { run, error } = useAction();
  const { base, draft } = edit ?? { base: entry, draft: contentOf(entry) };
  const needs: Permission = ['key', 'write', name];
  const readOnly = useAllowed([needs]) === false;
  const canSave = !readOnly && (Boolean(edit) || !entry);
  const overwrites = review && !sameContent(base, review.before) && !sameContent(entry, review.after);
  // The write succeeded although its response was lost, or someone else made the same change.
  if (edit && !sameContent(base, entry) && isStored(draft, entry)) setEdit(undefined);

  function change(next: Draft) {
    const unchanged = next.text === undefined && next.base64 === undefined && sameContent(next, contentOf(base));
    setEdit(unchanged ? undefined : { base, draft: next });
  }
  const withContent = (action: (content: Content) => void) => run(() => Promise.resolve(draft).then(draftContent).then(action));
  function startReview() {
    if (canSave) withContent((after) => setReview({ before: entry, after }));
  }
  function mergeEdits(mine: Content) {
    const merged = merge(contentOf(base), mine, contentOf(entry));
    if (!merged) throw new Error('The two edits overlap. Copy what you need from the diff into your version, then save it.');
    setEdit({ base: entry, draft: merged });
  }
  async function save(before: Entry | null, after: Content, note: string) {
    try {
      // A TTL refresh or a lock changes the index but not the content that the user reviewed.
      await writeEntry(name, after, sameContent(before, entry) ? entry : before, note);
    } finally {
      await refresh().catch(() => undefined); // the page reports read errors
    }
    setEdit((latest) => (latest === edit ? undefined : latest)); // the user may have resumed typing during a slow write
    toast(`Saved ${name}`);
  }
  async function discard() {
    if (
      await confirmAction({
        title: 'Discard your changes?',
        detail: 'The editor returns to the stored value.',
        action: 'Discard',
        scope: 'none',
      })
    )
      setEdit(undefined);
  }
  useUnsavedGuard(Boolean(edit));
  useSaveShortcut(startReview);

  return (
    <>
      {!review && !sameContent(base, entry) && (
        <Card title="Conflict" actions={entry && <button onClick={() => withContent(mergeEdits)}>Merge into my edit</button>}>
          <div class="notice warning" role="alert">
            This key was {entry ? 'changed' : 'deleted'} while you were editing. Your edit is kept below.
          </div>
          {entry && <ContentDiff before={base} after={entry} />}
        </Card>
      )}
      <Card>
        <Form error={error} onSubmit={startReview}>
          <ValueFields name={name} draft={draft} readOnly={readOnly} onChange={change} onValidate={setProblem} />
          <ErrorNotice error={error} />
          {readOnly ? (
            <ReadOnlyNotice needs={needs} />
          ) : (
            <div class="row">
              <button class="primary" disabled={!canSave}>
                Review and save
              </button>
              <button type="button" disabled={!edit} onClick={() => run(discard)}>
                Discard changes
              </button>
              {edit && <span class="muted">Unsaved changes. Ctrl+S opens the review.</span>}
            </div>
          )}
        </Form>
      </Card>
      {review && (
        <ReviewDialog
          {...review}
          name={name}
          title={`Save ${name}?`}
          action={overwrites ? 'Overwrite' : problem ? 'Save anyway' : 'Save'}
          onConfirm={(note) => save(review.before, review.after, note)}
          onClose={() => setReview(undefined)}
        >
          {overwrites && <div class="notice warning">Saving replaces a change that was made while you were editing.</div>}
          {!sameContent(entry, review.before) && !sameContent(entry, review.after) && (
            <div class="notice warning">The key has just changed. Choose Cancel to compare or merge; your edit is kept.</div>
          )}
          {problem && <div class="notice warning">The value has a syntax error. {problem}</div>}
        </ReviewDialog>
      )}
    </>
  );
}

import { useState } from 'preact/hooks';
import type { APIError } from '../../api/client';
import { sameFields } from '../../api/sameFields';
import { useAction } from '../../api/useAction';
import { useEdit } from '../../app/edits';
import { href, navigate, useUnsavedGuard } from '../../app/router';
import { ReadOnlyNotice } from '../../auth/IfAllowed';
import { useAllowed } from '../../auth/permissions';
import { Empty, ErrorNotice } from '../../components/States';
import { toast } from '../../components/Toast';
import { Editor } from '../../editor';
import { formatEntry, nameOf, readFromPrimary, replaceEntry, writePermission, type Entry } from './entries';
import { EntryWarnings, needsReview } from './EntryWarnings';
import { ExternalSource } from './ExternalSource';
import { ReviewDialog, type Change } from './ReviewDialog';

function parse(text: string, base: Entry | null) {
  const entry = JSON.parse(text) as Entry | null;
  if (!entry?.Kind || (!entry.Name && entry.Kind !== 'mesh'))
    throw new Error('The entry must be a JSON object with "Kind" and "Name".');
  if (base && (entry.Kind !== base.Kind || nameOf(entry) !== nameOf(base)))
    throw new Error('Kind and Name cannot be changed. Create a new entry instead.');
  return entry;
}

/** Follows the stored entry until the user starts to edit. */
export function EntryForm({ stored, template }: { stored: Entry | null; template?: Entry }) {
  // Only a writer may see a private key.
  const mayRestore = useAllowed([writePermission((stored ?? template)?.Kind ?? '', stored?.Name)]) === true;
  const [draft, setDraft] = useEdit<{ text: string; base: Entry | null }>(mayRestore);
  const [problem, setProblem] = useState<string>();
  const [change, setChange] = useState<Change>();
  const { run, error } = useAction();
  const initial = formatEntry(template ?? stored);
  const { text, base } = draft ?? { text: initial, base: stored };
  const needs = base ? writePermission(base.Kind, nameOf(base)) : writePermission(template?.Kind ?? '');
  const readOnly = useAllowed([needs]) === false;
  useUnsavedGuard(text !== initial);
  if (!initial && !draft) return <Empty title="Config entry not found">It may have been deleted.</Empty>;

  async function review() {
    const entry = parse(text, base);
    setChange({ entry, base, current: await readFromPrimary(entry.Kind, nameOf(entry)) });
  }
  async function resolveConflict({ entry }: Change) {
    const current = await readFromPrimary(entry.Kind, nameOf(entry));
    // It is written again, because an empty field can have a meaning in an entry.
    if (current && sameFields(current, entry) && (await replaceEntry(current, entry))) return leave(entry);
    setChange({ entry, base, current });
  }
  function showRefusal(refusal: APIError) {
    setChange(undefined);
    run(() => Promise.reject(refusal));
  }
  async function leave(entry: Entry) {
    const stays = await needsReview(entry.Kind, nameOf(entry));
    toast('Config entry saved');
    setChange(undefined);
    setDraft(undefined);
    navigate(stays ? href('config', entry.Kind, nameOf(entry)) : href('config'), { replace: stays });
  }
  return (
    <>
      <ExternalSource meta={stored?.Meta} />
      <Editor
        label="Config entry"
        language="json"
        value={text}
        readOnly={readOnly}
        onChange={(text) => setDraft({ text, base })}
        onValidate={setProblem}
      />
      <ErrorNotice error={error} />
      {stored && <EntryWarnings key={stored.ModifyIndex} kind={stored.Kind} name={nameOf(stored)} />}
      {readOnly ? (
        <ReadOnlyNotice needs={needs} />
      ) : (
        <div class="row">
          <button
            class="primary"
            disabled={Boolean(problem) || !text.trim() || text === formatEntry(stored)}
            onClick={() => run(review)}
          >
            Review changes
          </button>
          <a class="button" href={href('config')}>
            Cancel
          </a>
        </div>
      )}
      {change && (
        <ReviewDialog
          change={change}
          onSaved={() => leave(change.entry)}
          onConflict={() => resolveConflict(change)}
          onRefused={showRefusal}
          onClose={() => setChange(undefined)}
        />
      )}
    </>
  );
}

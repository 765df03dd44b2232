import { useState } from 'preact/hooks';
import { request, withParams } from '../../api/client';
import { sameFields } from '../../api/sameFields';
import { useAction } from '../../api/useAction';
import { useEdit } from '../../app/edits';
import { href, navigate, useUnsavedGuard } from '../../app/router';
import { useManagers } from '../../apply/inventories';
import { ManagerNotices } from '../../apply/Managed';
import { confirmAction } from '../../components/Dialog';
import { Form } from '../../components/Form';
import { Card, Page } from '../../components/Page';
import { ErrorNotice } from '../../components/States';
import { toast } from '../../components/Toast';
import { WriteScope, type Scope } from '../../components/WriteScope';
import { itemPath, readItem, type Kind } from './kind';
import type { Item } from './types';

export interface EditorProps<T extends Item> {
  kind: Kind<T>;
  creating: boolean;
  /** Undefined until it is known. */
  writable?: boolean;
  onCreated: (item: T) => void;
}

/** A replicated object has the same hash in every datacenter, but not the same index. */
const version = (item: Item) => item.Hash ?? item.ModifyIndex;

/** The ACL API has no check-and-set, so this compares versions just before the write. */
async function mayOverwrite(path: string, { saved, next }: { saved: Item; next: Item }, noun: string, scope: Scope) {
  const current = await readItem<Item>(path);
  if (!current) throw new Error(`This ${noun} was deleted, or is not replicated to this datacenter.`);
  return (
    version(current) === version(saved) ||
    sameFields(current, next) ||
    confirmAction({
      title: `This ${noun} changed after you opened it`,
      detail: 'Saving discards the other change. To see it, cancel and reload the page.',
      action: 'Overwrite',
      scope,
    })
  );
}

export function ItemEditor<T extends Item>({ kind, initial, creating, writable, onCreated }: EditorProps<T> & { initial: T }) {
  const readOnly = writable === false;
  const [stored, setStored] = useState(initial);
  // Only a writer may see secrets.
  const [edit, setEdit] = useEdit<{ saved: T; draft: T }>(writable === true);
  const { saved, draft } = edit ?? { saved: stored, draft: stored };
  const update = (change: Partial<T>) => setEdit((last) => ({ saved, draft: { ...(last?.draft ?? draft), ...change } }));
  const saving = useAction();
  const deleting = useAction();
  const changed = JSON.stringify(draft) !== JSON.stringify(saved);
  useUnsavedGuard(changed);
  const path = creating ? `/v1/acl/${kind.singular}` : itemPath(kind.singular, kind.id(saved));
  const scope = kind.scope(draft);
  const parent = kind.parent?.(draft) ?? { title: kind.title, href: href('acls', kind.plural) };

  const subject = creating ? undefined : kind.applySubject?.(saved);
  const managers = useManagers(subject);
  const managed = subject && <ManagerNotices subject={subject} managers={managers} />;

  async function confirmManagedSave() {
    if (!subject || !managers.length) return true;
    const renames = kind.name(draft).toLowerCase() !== kind.name(saved).toLowerCase();
    const detail = (
      <ManagerNotices subject={subject} managers={managers}>
        {renames && <p>Under its new name it is no longer managed, and the next run creates another with the old name.</p>}
      </ManagerNotices>
    );
    return confirmAction({ title: `Save ${kind.noun} ${kind.name(saved)}?`, detail, action: 'Save anyway', scope });
  }

  async function save() {
    if (!(await confirmManagedSave())) return;
    const json = (await kind.prepare?.(draft, creating)) ?? draft;
    if (!creating && !(await mayOverwrite(path, { saved, next: json }, kind.noun, scope))) return;
    const result = await request<T>(path, { method: 'PUT', json });
    setStored(result);
    setEdit((latest) => (latest && latest !== edit ? { ...latest, saved: result } : undefined));
    toast(`${creating ? 'Created' : 'Saved'} ${kind.noun}`);
    if (creating) onCreated(result);
  }

  async function remove() {
    if (
      !(await confirmAction({
        title: `Delete ${kind.noun} ${kind.name(saved)}?`,
        detail: (
          <div class="stack">
            <p>{kind.deleteWarning}</p>
            {managed}
          </div>
        ),
        action: 'Delete',
        scope,
      }))
    )
      return;
    await request(path, { method: 'DELETE' });
    toast(`Deleted ${kind.noun}`);
    navigate(parent.href);
  }

  return (
    <Page
      title={creating ? `New ${kind.noun}` : kind.name(saved)}
      breadcrumbs={[parent]}
      actions={
        !creating &&
        !readOnly && (
          <>
            {kind.clone(saved) && (
              <a class="button" href={withParams(href('acls', kind.plural, 'create'), { from: kind.id(saved) })}>
                Clone
              </a>
            )}
            {!kind.undeletable?.(saved) && (
              <button class="danger" onClick={() => deleting.run(remove)}>
                Delete
              </button>
            )}
          </>
        )
      }
    >
      <ErrorNotice error={deleting.error} />
      {readOnly && <p class="notice info">Read-only: your token lacks the acl:write permission.</p>}
      {managed}
      {!creating && kind.Summary && <kind.Summary item={saved} />}
      <Card>
        <Form error={saving.error} onSubmit={() => saving.run(save)}>
          <fieldset class="stack acl-fields" disabled={readOnly}>
            <kind.Fields draft={draft} update={update} creating={creating} readOnly={readOnly} />
          </fieldset>
          <ErrorNotice error={saving.error} />
          {!readOnly && (
            <div class="row">
              <button class="primary" disabled={saving.busy || !(changed || creating)}>
                {creating ? 'Create' : 'Save'}
              </button>
              <a class="button" href={parent.href}>
                Cancel
              </a>
              <WriteScope scope={scope} />
            </div>
          )}
        </Form>
      </Card>
      {!creating && kind.Related && <kind.Related item={saved} readOnly={readOnly} />}
    </Page>
  );
}

import { useAction } from '../../api/useAction';
import { useEdit } from '../../app/edits';
import { href, navigate, useUnsavedGuard } from '../../app/router';
import { Managed } from '../../apply/Managed';
import { ReadOnlyNotice } from '../../auth/IfAllowed';
import { useAllowed, type Permission } from '../../auth/permissions';
import { Form, Select, TextField } from '../../components/Form';
import { Card } from '../../components/Page';
import { ErrorNotice } from '../../components/States';
import { toast } from '../../components/Toast';
import { WriteScope } from '../../components/WriteScope';
import { EntryWarnings, needsReview } from '../config/EntryWarnings';
import { slug, type Action, type Intention } from './intentions';
import { raiseDenies } from './order';
import { newPermission, Permissions } from './Permissions';
import { inFormTerms } from './refusals';
import { ServicePair } from './ServicePair';
import { readIntention, saveIntention } from './write';

const actions: [Action | 'l7', string][] = [
  ['allow', 'Allow all connections'],
  ['deny', 'Deny all connections'],
  ['l7', 'Decide per request (L7 permissions)'],
];

export function IntentionForm({ initial, isNew }: { initial: Intention; isNew?: boolean }) {
  const [edit, setEdit] = useEdit<{ saved: Intention; draft: Intention }>();
  const { saved, draft } = edit ?? { saved: initial, draft: initial };
  const setDraft = (next: Intention) => setEdit({ saved, draft: next });
  const { run, busy, error } = useAction();
  const permissions = draft.Permissions ?? [newPermission];
  const storedPermissions = saved.Permissions ?? [];
  const needs: Permission = isNew ? ['intention', 'write-any'] : ['intention', 'write', initial.DestinationName];
  const readOnly = useAllowed([needs]) === false;
  useUnsavedGuard(JSON.stringify(draft) !== JSON.stringify(saved));
  async function save() {
    const intention = { ...draft, Permissions: draft.Action ? undefined : raiseDenies(permissions, storedPermissions) };
    if (intention.Permissions) setDraft(intention); // a refusal counts the permissions in this order
    const written = await saveIntention(intention, isNew ? undefined : saved).catch((failure) => {
      throw inFormTerms(failure, intention);
    });
    if (!written) return;
    const stays = await needsReview('service-intentions', intention.DestinationName);
    toast('Intention saved');
    if (!stays) return navigate(href('intentions'));
    if (isNew) return navigate(href('intentions', slug(intention)), { replace: true });
    const stored = await readIntention(intention);
    setEdit({ saved: stored, draft: stored });
  }
  return (
    <Form error={error} onSubmit={() => run(save)}>
      <fieldset class="stack plain" disabled={readOnly}>
        <Card>
          {isNew && <ServicePair value={draft} onChange={setDraft} />}
          <div class="grid">
            <Select
              label="Action"
              refusal={/^L7 permissions: /}
              options={actions}
              value={draft.Action ?? 'l7'}
              onChange={(action) => setDraft({ ...draft, Action: action === 'l7' ? undefined : action })}
            />
            <TextField
              label="Description"
              refusal={/^Description[: ]/}
              exact
              value={draft.Description ?? ''}
              onChange={(Description) => setDraft({ ...draft, Description })}
            />
          </div>
        </Card>
        {!draft.Action && (
          <Permissions
            value={permissions}
            stored={storedPermissions}
            onChange={(list) => setDraft({ ...draft, Permissions: list })}
          />
        )}
      </fieldset>
      <Managed subject={{ entry: `service-intentions/${draft.DestinationName}` }} />
      <ErrorNotice error={error} />
      {!isNew && <EntryWarnings key={JSON.stringify(saved)} kind="service-intentions" name={saved.DestinationName} />}
      {readOnly ? (
        <ReadOnlyNotice needs={needs} />
      ) : (
        <div class="row">
          <button class="primary" disabled={busy}>
            Save
          </button>
          <a class="button" href={href('intentions')}>
            Cancel
          </a>
          <WriteScope scope="global" />
        </div>
      )}
    </Form>
  );
}

import { request, send } from '../../api/client';
import { sameFields } from '../../api/sameFields';
import { useAction } from '../../api/useAction';
import { useEdit } from '../../app/edits';
import { href, navigate, useUnsavedGuard } from '../../app/router';
import { settings } from '../../app/settings';
import { confirmAction } from '../../components/Dialog';
import { Checkbox, Form, TextField } from '../../components/Form';
import { Card } from '../../components/Page';
import { ErrorNotice } from '../../components/States';
import { toast } from '../../components/Toast';
import { WriteScope } from '../../components/WriteScope';
import { hiddenToken, queryPath, type PreparedQuery } from './queries';
import { ServiceFields } from './ServiceFields';
import { TokenFields } from './TokenFields';

/** Returns the query's ID, or undefined if the user cancels. The API has no check-and-set, so this compares indexes first. */
async function write(query: PreparedQuery, base: PreparedQuery) {
  if (!query.ID) return (await request<{ ID: string }>('/v1/query', { method: 'POST', json: query })).ID;
  const [current] = await request<[PreparedQuery]>(queryPath(query.ID), { params: { consistent: true } });
  const Token = query.Token === base.Token ? current.Token : query.Token;
  if (Token === hiddenToken) throw new Error('Not saved: this query now has a token that is hidden from you. Reload the page.');
  if (current.ModifyIndex !== base.ModifyIndex && !sameFields(current, { ...query, Token })) {
    const detail = 'This query changed while you were editing.';
    if (!(await confirmAction({ title: 'Overwrite the other change?', detail, action: 'Overwrite' }))) return;
  }
  await send(queryPath(query.ID), { method: 'PUT', json: { ...query, Token } });
  return query.ID;
}

function TemplateFields({
  value,
  onChange,
}: {
  value: PreparedQuery['Template'];
  onChange: (value: PreparedQuery['Template']) => void;
}) {
  return (
    <>
      <Checkbox
        label="Template: match the name as a prefix"
        value={Boolean(value.Type)}
        onChange={(on) => onChange({ ...value, Type: on ? 'name_prefix_match' : '' })}
      />
      {value.Type && (
        <div class="grid">
          <TextField
            label="Regular expression"
            refusal={/Regexp/}
            exact
            hint="Optional. The fields below can use ${match(1)}, ${name.full} and ${name.suffix}."
            value={value.Regexp}
            onChange={(Regexp) => onChange({ ...value, Regexp })}
          />
          <Checkbox
            label="Remove empty tags"
            value={value.RemoveEmptyTags}
            onChange={(RemoveEmptyTags) => onChange({ ...value, RemoveEmptyTags })}
          />
        </div>
      )}
    </>
  );
}

const dnsWarning =
  'DNS clients expect only letters, digits, dots, hyphens and underscores. Use this name only with the HTTP API.';

export function QueryForm({ initial }: { initial: PreparedQuery }) {
  const [edit, setEdit] = useEdit<{ base: PreparedQuery; draft: PreparedQuery }>();
  const { base, draft } = edit ?? { base: initial, draft: initial };
  const { run, busy, error } = useAction();
  const update = (change: Partial<PreparedQuery>) => setEdit({ base, draft: { ...draft, ...change } });
  useUnsavedGuard(JSON.stringify(draft) !== JSON.stringify(base));
  async function save() {
    const id = await write(draft, base);
    if (!id) return;
    toast('Prepared query saved');
    navigate(href('queries', id));
  }
  return (
    <Form error={error} onSubmit={() => run(save)}>
      <Card>
        <div class="grid">
          <TextField
            label="Name"
            refusal={/existing query name|: Name: /}
            hint={`Resolves as NAME.query.${settings.Domain}`}
            warning={/[^\w.-]/.test(draft.Name) && dnsWarning}
            required={!draft.Session && !draft.Template.Type}
            value={draft.Name}
            onChange={(Name) => update({ Name })}
          />
          <TextField
            label="DNS TTL"
            refusal={/DNS\.TTL/}
            hint="Optional, for example 10s."
            value={draft.DNS.TTL}
            onChange={(TTL) => update({ DNS: { ...draft.DNS, TTL } })}
          />
          <TextField
            label="Session ID"
            refusal={/invalid session/}
            hint="Optional. The query ends with this session."
            value={draft.Session}
            onChange={(Session) => update({ Session })}
          />
        </div>
        <TemplateFields value={draft.Template} onChange={(Template) => update({ Template })} />
      </Card>
      <ServiceFields value={draft.Service} onChange={(Service) => update({ Service })} />
      {(settings.ACLs || initial.Token) && (
        <Card title="ACL token">
          <TokenFields stored={base.Token} value={draft.Token} onChange={(Token) => update({ Token })} />
        </Card>
      )}
      <ErrorNotice error={error} />
      <div class="row">
        <button class="primary" disabled={busy || draft.Token === hiddenToken}>
          Save
        </button>
        <a class="button" href={href('queries', initial.ID)}>
          Cancel
        </a>
        <WriteScope scope="datacenter" />
      </div>
    </Form>
  );
}

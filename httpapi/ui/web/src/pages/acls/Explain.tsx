import { useEffect, useState } from 'preact/hooks';
import { request, toAPIError, withParams } from '../../api/client';
import { useAction } from '../../api/useAction';
import type { Query } from '../../api/useQuery';
import { href, navigate, route } from '../../app/router';
import { parseDenial } from '../../auth/denial';
import { loginOpen } from '../../auth/session';
import { CopyButton } from '../../components/CopyButton';
import { Form, Select, TextField } from '../../components/Form';
import { Card } from '../../components/Page';
import { Empty, ErrorNotice, QueryState } from '../../components/States';
import { Decision, type Explanation } from './Decision';
import { isMissing } from './kind';
import { SectionPage } from './SectionPage';

const named = ['key', 'service', 'node', 'agent', 'event', 'intention', 'query', 'session'];
const unnamed = ['acl', 'keyring', 'mesh', 'operator', 'peering'];
const options = (values: string[]) => values.map((value): [string, string] => [value, value]);

const permissionIn = (params: URLSearchParams) => ({
  accessor: params.get('accessor') ?? '',
  resource: params.get('resource') ?? 'key',
  access: params.get('access') ?? 'read',
  name: params.get('name') ?? '',
});

const explain = ({ accessor, resource, access, name }: ReturnType<typeof permissionIn>) =>
  request<Explanation>('/v1/acl/explain', {
    method: 'POST',
    readOnly: true,
    json: { AccessorID: accessor.trim(), Resource: resource, Access: access, Name: name },
  });

function Result({ params }: { params: URLSearchParams }) {
  const [query, setQuery] = useState<Query<Explanation>>({});
  useEffect(() => {
    let current = true;
    setQuery({});
    explain(permissionIn(params)).then(
      (data) => current && setQuery({ data }),
      (error) => current && setQuery({ error: toAPIError(error) }),
    );
    return () => void (current = false);
  }, [params]);
  if (isMissing(query.error))
    return <Empty title="No token has this accessor ID">It has expired, was deleted, or belongs to another datacenter.</Empty>;
  if (query.error && parseDenial(query.error.message)) {
    return (
      <Card title="Ask an administrator">
        <p>The explanation shows policy rules, so it requires the acl:read permission. Send this link to someone who has it.</p>
        <pre>{location.href}</pre>
        <div class="row">
          <CopyButton label="link" text={location.href} />
          <button class="small" onClick={() => (loginOpen.value = true)}>
            Use another token
          </button>
        </div>
      </Card>
    );
  }
  return <QueryState query={query}>{(explanation) => <Decision {...explanation} />}</QueryState>;
}

/** Explains an ACL decision. The URL holds the token's accessor and the permission, so that it can be shared. */
export function Explain() {
  const params = route.value.query;
  const [edit, setEdit] = useState({ params, draft: permissionIn(params) });
  const draft = edit.params === params ? edit.draft : permissionIn(params);
  const update = (change: Partial<typeof draft>) => setEdit({ params, draft: { ...draft, ...change } });
  const [deniedAccessor, setDeniedAccessor] = useState('');
  const { run, error } = useAction();
  function changeAccessor(accessor: string) {
    const denial = parseDenial(accessor);
    if (denial) setDeniedAccessor(denial.accessor);
    update(denial ?? { accessor });
  }
  async function check() {
    // A secret ID looks like an accessor ID, so a typed ID reaches the URL only once the servers know it as an accessor.
    if (!['', deniedAccessor, params.get('accessor')].includes(draft.accessor))
      await explain(draft).catch((failure) => {
        if (!isMissing(toAPIError(failure))) throw failure;
        throw new Error('No token has this accessor ID. Enter the accessor ID of the token, not its secret ID.');
      });
    navigate(withParams(href('acls', 'explain'), draft), { replace: true });
  }
  return (
    <SectionPage tab="explain">
      <Card title="Why is a request allowed or denied?">
        <Form error={error} onSubmit={() => run(check)}>
          <TextField
            label="Token accessor ID"
            placeholder="Your own token"
            hint="Paste a “Permission denied” error here to fill in every field."
            value={draft.accessor}
            refusal={/accessor ?ID/i}
            onChange={changeAccessor}
          />
          <div class="grid">
            <Select
              label="Resource"
              options={options([...named, ...unnamed])}
              value={draft.resource}
              onChange={(resource) =>
                update({
                  resource,
                  access: draft.access === 'write' ? 'write' : 'read',
                  name: named.includes(resource) ? draft.name : '',
                })
              }
            />
            <TextField
              label="Name"
              disabled={unnamed.includes(draft.resource)}
              value={draft.name}
              onChange={(name) => update({ name })}
            />
            <Select
              label="Access"
              options={options(draft.resource === 'key' ? ['read', 'list', 'write', 'write-prefix'] : ['read', 'write'])}
              value={draft.access}
              onChange={(access) => update({ access })}
            />
          </div>
          <ErrorNotice error={error} />
          <div>
            <button class="primary">Check</button>
          </div>
        </Form>
      </Card>
      {params.has('resource') && !error && <Result params={params} />}
    </SectionPage>
  );
}

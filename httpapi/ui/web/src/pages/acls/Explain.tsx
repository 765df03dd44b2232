import { useEffect, useState } from 'preact/hooks';
import { request, toAPIError, withParams } from '../../api/client';
import type { Query } from '../../api/useQuery';
import { href, navigate, route } from '../../app/router';
import { parseDenial } from '../../auth/denial';
import { loginOpen } from '../../auth/session';
import { CopyButton } from '../../components/CopyButton';
import { Form, Select, TextField } from '../../components/Form';
import { Card } from '../../components/Page';
import { Empty, QueryState } from '../../components/States';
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

function Result({ params }: { params: URLSearchParams }) {
  const [query, setQuery] = useState<Query<Explanation>>({});
  useEffect(() => {
    const { accessor, resource, access, name } = permissionIn(params);
    let current = true;
    setQuery({});
    request<Explanation>('/v1/acl/explain', {
      method: 'POST',
      readOnly: true,
      json: { AccessorID: accessor.trim(), Resource: resource, Access: access, Name: name },
    }).then(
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
  return (
    <SectionPage tab="explain">
      <Card title="Why is a request allowed or denied?">
        <Form onSubmit={() => navigate(withParams(href('acls', 'explain'), draft), { replace: true })}>
          <TextField
            label="Token accessor ID"
            placeholder="Your own token"
            hint="Paste a “Permission denied” error here to fill in every field."
            value={draft.accessor}
            onChange={(accessor) => update(parseDenial(accessor) ?? { accessor })}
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
          <div>
            <button class="primary">Check</button>
          </div>
        </Form>
      </Card>
      {params.has('resource') && <Result params={params} />}
    </SectionPage>
  );
}

import { useState } from 'preact/hooks';
import { withParams } from '../../api/client';
import { token } from '../../api/token';
import { href } from '../../app/router';
import { anonymousID } from '../../auth/denial';
import { Badge } from '../../components/Badge';
import { CopyButton } from '../../components/CopyButton';
import { Checkbox, TextField } from '../../components/Form';
import { formatTime } from '../../components/format';
import { Card, Facts } from '../../components/Page';
import { DescriptionField } from './fields';
import { grantNames, grantsColumn } from './grants';
import { IdentityFields } from './IdentityFields';
import { itemHref, type FieldsProps, type Kind } from './kind';
import { LinkPicker } from './LinkPicker';
import type { Token } from './types';

const scope = (item: Token) => (item.Local ? 'Local' : 'Global');
const expiry = (item: Token) => (item.ExpirationTime ? formatTime(item.ExpirationTime) : 'Never');
const isOwn = (item: Token) => item.SecretID === token.value;

function Secret({ secret }: { secret: string }) {
  const [shown, setShown] = useState(false);
  if (secret === '<hidden>') return <span class="muted">Requires acl:write</span>;
  return (
    <span class="row">
      <code>{shown ? secret : '•'.repeat(36)}</code>
      <button class="small" onClick={() => setShown(!shown)}>
        {shown ? 'Hide' : 'Show'} secret
      </button>
      <CopyButton label="secret ID" text={secret} />
    </span>
  );
}

function Summary({ item }: { item: Token }) {
  return (
    <Card title="Details" actions={<a href={withParams(href('acls', 'explain'), { accessor: item.AccessorID })}>Check access</a>}>
      <Facts
        facts={[
          [
            'Accessor ID',
            <span class="row">
              <code>{item.AccessorID}</code>
              <CopyButton label="accessor ID" text={item.AccessorID} />
            </span>,
          ],
          ['Secret ID', <Secret secret={item.SecretID} />],
        ]}
      />
      <Facts
        facts={[
          ['Scope', scope(item)],
          ['Created', item.CreateTime && formatTime(item.CreateTime)],
          ['Expires', expiry(item)],
          ['Auth method', item.AuthMethod && <a href={itemHref('auth-methods', item.AuthMethod)}>{item.AuthMethod}</a>],
        ]}
      />
      {isOwn(item) && <p class="notice warning">You are logged in with this token. Removing its permissions can lock you out.</p>}
      {item.AccessorID === anonymousID && <p class="notice warning">Every request without a token gets these permissions.</p>}
    </Card>
  );
}

function Fields({ draft, update, creating }: FieldsProps<Token>) {
  return (
    <>
      <div class="grid">
        <DescriptionField draft={draft} update={update} />
        {creating && (
          <TextField
            label="Expires after"
            refusal={/duration|Expiration/}
            hint="A duration such as 30m or 720h. It cannot be changed later."
            placeholder={expiry(draft)}
            value={draft.ExpirationTTL ?? ''}
            onChange={(ExpirationTTL) => update({ ExpirationTTL, ExpirationTime: undefined })}
          />
        )}
      </div>
      {creating && <Checkbox label="Valid only in this datacenter" value={draft.Local} onChange={(Local) => update({ Local })} />}
      <div class="grid">
        <LinkPicker title="Policies" links={draft.Policies} onChange={(Policies) => update({ Policies })} />
        <LinkPicker title="Roles" links={draft.Roles} onChange={(Roles) => update({ Roles })} />
      </div>
      <IdentityFields draft={draft} update={update} />
    </>
  );
}

export const tokens: Kind<Token> = {
  noun: 'token',
  title: 'Tokens',
  singular: 'token',
  plural: 'tokens',
  purpose: 'A token authenticates the requests of a person, application or agent.',
  deleteWarning: 'Requests that use this token will be denied. This cannot be undone.',
  id: (item) => item.AccessorID,
  name: (item) => item.Description || item.AccessorID,
  searchText: (item) => [...grantNames(item), scope(item), item.AuthMethod ?? ''],
  columns: [
    {
      title: 'Accessor ID',
      class: 'wide-only',
      cell: (item) => (
        <span class="row">
          <code>{item.AccessorID.slice(0, 8)}</code>
          {isOwn(item) && <Badge tone="info">Your token</Badge>}
        </span>
      ),
    },
    grantsColumn,
    { title: 'Scope', class: 'wide-only', cell: scope },
    { title: 'Expires', class: 'wide-only', cell: expiry },
  ],
  scope: (item) => (item.Local ? 'datacenter' : 'global'),
  blank: () => ({ AccessorID: '', SecretID: '', Local: false }),
  clone: (item) =>
    item.AuthMethod ? undefined : { ...item, AccessorID: '', SecretID: '', Description: `Clone of ${tokens.name(item)}` },
  undeletable: (item) => item.AccessorID === anonymousID || isOwn(item),
  Fields,
  Summary,
};

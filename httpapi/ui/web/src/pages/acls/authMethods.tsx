import { useState } from 'preact/hooks';
import { toAPIError, withParams } from '../../api/client';
import { href } from '../../app/router';
import { redirectURI } from '../../auth/oidc';
import { Badge } from '../../components/Badge';
import { Select, TextField } from '../../components/Form';
import { Card } from '../../components/Page';
import { RefusalNotice, useRefusal } from '../../components/Refusal';
import { Editor } from '../../editor/Editor';
import { bindingRules } from './bindingRules';
import { DescriptionField } from './fields';
import { ItemList } from './ItemList';
import { itemPath, readItem, type FieldsProps, type Kind } from './kind';
import { tokens } from './tokens';
import type { AuthMethod } from './types';

const blankConfigs: Record<string, object> = {
  oidc: {
    OIDCDiscoveryURL: '',
    OIDCClientID: '',
    OIDCClientSecret: '',
    AllowedRedirectURIs: [redirectURI],
    ClaimMappings: {},
    ListClaimMappings: {},
  },
  jwt: { JWKSURL: '', BoundIssuer: '', BoundAudiences: [], ClaimMappings: {} },
  kubernetes: { Host: '', CACert: '', ServiceAccountJWT: '' },
  'aws-iam': { BoundIAMPrincipalARNs: [], ServerIDHeaderValue: '' },
};

function Fields({ draft, update, creating, readOnly }: FieldsProps<AuthMethod>) {
  const untouched = draft.Config === blankConfigs[draft.Type];
  const [open, setOpen] = useState(untouched);
  const refusal = useRefusal(/^The configuration |^Invalid Auth Method: (?!invalid Name|TokenLocality)/);
  return (
    <>
      <div class="grid">
        <TextField
          label="Name"
          refusal={/invalid Name|^An auth method named/}
          required
          disabled={!creating}
          value={draft.Name}
          onChange={(Name) => update({ Name })}
        />
        <fieldset class="acl-fields" disabled={!creating}>
          <Select
            label="Type"
            options={Object.keys(blankConfigs).map((type) => [type, type])}
            value={draft.Type}
            onChange={(Type) => update({ Type, Config: untouched ? blankConfigs[Type] : draft.Config })}
          />
        </fieldset>
        <TextField
          label="Display name"
          exact
          value={draft.DisplayName ?? ''}
          onChange={(DisplayName) => update({ DisplayName })}
        />
        <DescriptionField draft={draft} update={update} />
        <TextField
          label="Token TTL"
          refusal={/^(?!Invalid Auth Method).*duration|MaxTokenTTL/}
          placeholder="No expiry, or a duration such as 8h"
          value={draft.MaxTokenTTL ?? ''}
          onChange={(MaxTokenTTL) => update({ MaxTokenTTL })}
        />
        <Select
          label="Token scope"
          refusal="TokenLocality"
          options={[
            ['local', 'Local'],
            ['global', 'Global'],
          ]}
          value={draft.TokenLocality ?? 'local'}
          onChange={(TokenLocality) => update({ TokenLocality })}
        />
      </div>
      <details open={open} onToggle={(event) => setOpen(event.currentTarget.open)}>
        <summary>Configuration (may contain secrets)</summary>
        {open && (
          <Editor
            label="Configuration"
            language="json"
            readOnly={readOnly}
            value={typeof draft.Config === 'string' ? draft.Config : JSON.stringify(draft.Config, null, 2)}
            onChange={(Config) => update({ Config })}
          />
        )}
      </details>
      <RefusalNotice refusal={refusal} />
      {draft.Type === 'oidc' && (
        <p class="muted">
          To log in to this UI, allow the redirect URI <code>{redirectURI}</code> here and at the provider.
        </p>
      )}
    </>
  );
}

function Related({ item, readOnly }: { item: AuthMethod; readOnly: boolean }) {
  const params = { authmethod: item.Name };
  return (
    <>
      <Card
        title="Binding rules"
        actions={
          !readOnly && (
            <a class="button" href={withParams(href('acls', 'binding-rules', 'create'), { method: item.Name })}>
              Create binding rule
            </a>
          )
        }
      >
        <ItemList kind={bindingRules} params={params} />
      </Card>
      <Card title="Login tokens">
        <ItemList kind={tokens} params={params} emptyText="Each login with this method creates one." />
      </Card>
    </>
  );
}

async function prepare(draft: AuthMethod, creating: boolean) {
  // The API would replace the existing method.
  if (creating && (await readItem(itemPath('auth-method', draft.Name))))
    throw new Error(`An auth method named ${draft.Name} already exists.`);
  try {
    return typeof draft.Config === 'string' ? { ...draft, Config: JSON.parse(draft.Config) as object } : draft;
  } catch (cause) {
    throw new Error(`The configuration is not valid JSON: ${toAPIError(cause).message}`, { cause });
  }
}

export const authMethods: Kind<AuthMethod> = {
  noun: 'auth method',
  title: 'Auth methods',
  singular: 'auth-method',
  plural: 'auth-methods',
  purpose: 'An auth method exchanges an OIDC, JWT, Kubernetes or AWS IAM identity for a token.',
  deleteWarning: 'This also deletes its binding rules and every token that it issued.',
  id: (item) => item.Name,
  name: (item) => item.Name,
  searchText: (item) => [item.Type, item.DisplayName ?? ''],
  columns: [
    { title: 'Type', cell: (item) => <Badge>{item.Type}</Badge> },
    { title: 'Token scope', class: 'wide-only', cell: (item) => (item.TokenLocality === 'global' ? 'Global' : 'Local') },
    { title: 'Token TTL', class: 'wide-only', cell: (item) => item.MaxTokenTTL ?? 'No expiry' },
  ],
  scope: () => 'datacenter',
  blank: () => ({ Name: '', Type: 'oidc', MaxTokenTTL: '8h', Config: blankConfigs.oidc! }),
  clone: (item) => ({ ...item, Name: `${item.Name}-copy` }),
  prepare,
  Fields,
  Related,
};

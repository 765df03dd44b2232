import type { ComponentChildren } from 'preact';
import { useQuery } from '../../api/useQuery';
import { route } from '../../app/router';
import { Select, TextField } from '../../components/Form';
import { DatacentersField } from './fields';
import type { Grants } from './types';

interface RowsProps<T> {
  noun: string;
  rows: T[];
  onChange: (rows: T[]) => void;
  children: (row: T, replace: (row: T) => void) => ComponentChildren;
}

function Rows<T>({ noun, rows, onChange, children }: RowsProps<T>) {
  return (
    <>
      {rows.map((row, i) => (
        <div key={i} class="row acl-identity" role="group" aria-label={`${noun} ${i + 1}`}>
          {children(row, (next) => onChange(rows.with(i, next)))}
          <button type="button" aria-label={`Remove ${noun} ${i + 1}`} onClick={() => onChange(rows.toSpliced(i, 1))}>
            Remove
          </button>
        </div>
      ))}
    </>
  );
}

/** Edits the service identities, node identities and templated policies of a token or role. */
export function IdentityFields({ draft, update }: { draft: Grants; update: (change: Grants) => void }) {
  const { ServiceIdentities: services = [], NodeIdentities: nodes = [], TemplatedPolicies: templated = [] } = draft;
  const templates = useQuery<Record<string, { Schema: string }>>('/v1/acl/templated-policies').data ?? {};
  return (
    <>
      <strong>Identities and templated policies</strong>
      <Rows noun="service identity" rows={services} onChange={(ServiceIdentities) => update({ ServiceIdentities })}>
        {(row, replace) => (
          <>
            <TextField
              label="Service name"
              refusal={`Service identity ${JSON.stringify(row.ServiceName)}`}
              required
              value={row.ServiceName}
              onChange={(ServiceName) => replace({ ...row, ServiceName })}
            />
            <DatacentersField value={row.Datacenters} onChange={(Datacenters) => replace({ ...row, Datacenters })} />
          </>
        )}
      </Rows>
      <Rows noun="node identity" rows={nodes} onChange={(NodeIdentities) => update({ NodeIdentities })}>
        {(row, replace) => (
          <>
            <TextField
              label="Node name"
              refusal={`Node identity ${JSON.stringify(row.NodeName)}`}
              required
              value={row.NodeName}
              onChange={(NodeName) => replace({ ...row, NodeName })}
            />
            <TextField
              label="Node datacenter"
              required
              value={row.Datacenter}
              onChange={(Datacenter) => replace({ ...row, Datacenter })}
            />
          </>
        )}
      </Rows>
      <Rows noun="templated policy" rows={templated} onChange={(TemplatedPolicies) => update({ TemplatedPolicies })}>
        {(row, replace) => (
          <>
            <Select
              label="Template"
              value={row.TemplateName}
              options={Object.keys(templates).map((name) => [name, name])}
              onChange={(TemplateName) => replace({ TemplateName, Datacenters: row.Datacenters })}
            />
            {templates[row.TemplateName]?.Schema && (
              <TextField
                label="Name variable"
                required
                value={row.TemplateVariables?.name ?? ''}
                onChange={(name) => replace({ ...row, TemplateVariables: { name } })}
              />
            )}
            <DatacentersField value={row.Datacenters} onChange={(Datacenters) => replace({ ...row, Datacenters })} />
          </>
        )}
      </Rows>
      <div class="row">
        <button type="button" class="small" onClick={() => update({ ServiceIdentities: [...services, { ServiceName: '' }] })}>
          Add service identity
        </button>
        <button
          type="button"
          class="small"
          onClick={() => update({ NodeIdentities: [...nodes, { NodeName: '', Datacenter: route.peek().dc }] })}
        >
          Add node identity
        </button>
        <button
          type="button"
          class="small"
          onClick={() => update({ TemplatedPolicies: [...templated, { TemplateName: 'builtin/service' }] })}
        >
          Add templated policy
        </button>
      </div>
    </>
  );
}

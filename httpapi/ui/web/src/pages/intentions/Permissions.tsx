import { Checkbox, Select, TextField } from '../../components/Form';
import { Card } from '../../components/Page';
import { HeaderFields } from './HeaderFields';
import type { Action, PathMatch, Permission } from './intentions';
import { describeOrder } from './order';
import { refusalOf } from './refusals';
import './intentions.css';

export const newPermission: Permission = { Action: 'allow', HTTP: { PathPrefix: '/' } };

const actions: [Action, string][] = [
  ['allow', 'Allow'],
  ['deny', 'Deny'],
];
const pathMatches: [PathMatch, string][] = [
  ['PathPrefix', 'Prefix'],
  ['PathExact', 'Exact'],
  ['PathRegex', 'Regular expression'],
];
const standardMethods = ['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS', 'CONNECT', 'TRACE'];

function PermissionFields({
  number,
  value,
  onChange,
}: {
  number: number;
  value: Permission;
  onChange: (value: Permission) => void;
}) {
  const http = value.HTTP ?? {};
  const { Methods: methods = [], Header: headers = [] } = http;
  const match = pathMatches.find(([field]) => http[field] !== undefined)?.[0] ?? 'PathPrefix';
  const path = http[match] ?? '';
  const update = (change: Permission['HTTP']) => onChange({ ...value, HTTP: { ...http, ...change } });
  return (
    <>
      <div class="row permission-fields">
        <Select label="Effect" options={actions} value={value.Action} onChange={(Action) => onChange({ ...value, Action })} />
        <Select
          label="Path match"
          options={pathMatches}
          value={match}
          onChange={(next) => update({ [match]: undefined, [next]: path })}
        />
        <TextField
          label="Path"
          refusal={refusalOf(number, 'the path')}
          placeholder="Any path"
          hint={
            match === 'PathRegex'
              ? 'It must match the whole path: /admin.* matches /admin/users, but ^/admin does not.'
              : undefined
          }
          value={path}
          onChange={(text) => update({ [match]: text })}
        />
      </div>
      <fieldset class="row permission-methods">
        <legend>
          Methods <small>(all, if none is selected)</small>
        </legend>
        {[...new Set([...standardMethods, ...methods])].map((method) => (
          <Checkbox
            key={method}
            label={method}
            value={methods.includes(method)}
            onChange={(on) => update({ Methods: on ? [...methods, method] : methods.filter((m) => m !== method) })}
          />
        ))}
      </fieldset>
      {headers.map((header, i) => (
        <HeaderFields
          key={i}
          refusalOf={(part) => refusalOf(number, `the ${part} of header ${i + 1}`)}
          value={header}
          onChange={(next) => update({ Header: headers.with(i, next) })}
          onRemove={() => update({ Header: headers.toSpliced(i, 1) })}
        />
      ))}
      <div class="row">
        <button type="button" class="small" onClick={() => update({ Header: [...headers, { Name: '', Exact: '' }] })}>
          Add header
        </button>
        {Boolean(value.JWT) && <small>This permission also requires a JWT. Edit that in the config entry.</small>}
      </div>
    </>
  );
}

function OrderNotice({ text }: { text?: string }) {
  return text ? (
    <div class="notice warning" role="status">
      {text}
    </div>
  ) : null;
}

interface Props {
  value: Permission[];
  /** The permissions from which the edit started. */
  stored: Permission[];
  onChange: (value: Permission[]) => void;
}

export function Permissions({ value, stored, onChange }: Props) {
  return (
    <>
      <p class="muted">
        The first matching permission decides. The destination needs the protocol http, http2 or grpc in its service-defaults or
        in proxy-defaults.
      </p>
      {value.map((permission, i) => (
        <Card
          key={i}
          title={`Permission ${i + 1}`}
          actions={
            value.length > 1 && (
              <div class="row">
                <button
                  type="button"
                  class="small"
                  disabled={i === 0}
                  onClick={() => onChange(value.toSpliced(i, 1).toSpliced(i - 1, 0, permission))}
                >
                  Move up
                </button>
                <button type="button" class="small danger" onClick={() => onChange(value.toSpliced(i, 1))}>
                  Remove
                </button>
              </div>
            )
          }
        >
          <PermissionFields number={i + 1} value={permission} onChange={(next) => onChange(value.with(i, next))} />
          <OrderNotice text={describeOrder(value, i, stored)} />
        </Card>
      ))}
      <div>
        <button type="button" onClick={() => onChange([...value, newPermission])}>
          Add permission
        </button>
      </div>
    </>
  );
}

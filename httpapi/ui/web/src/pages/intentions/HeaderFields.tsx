import { Checkbox, Select, TextField } from '../../components/Form';
import type { Header, HeaderMatch } from './intentions';

const conditions: [HeaderMatch | 'Present', string][] = [
  ['Exact', 'Equals'],
  ['Prefix', 'Starts with'],
  ['Suffix', 'Ends with'],
  ['Contains', 'Contains'],
  ['Regex', 'Regular expression'],
  ['Present', 'Is present'],
];

const comparesText = (condition: string) => condition !== 'Present' && condition !== 'Regex';

export function HeaderFields({
  value,
  onChange,
  onRemove,
  refusalOf,
}: {
  value: Header;
  onChange: (value: Header) => void;
  onRemove: () => void;
  refusalOf: (part: 'name' | 'value') => RegExp;
}) {
  const condition = conditions.find(([field]) => value[field] !== undefined)?.[0] ?? 'Exact';
  const text = condition === 'Present' ? '' : (value[condition] ?? '');
  const update = (change: Partial<Header>) => onChange({ ...value, ...change });
  return (
    <div class="row permission-fields">
      <TextField
        required
        label="Header name"
        refusal={refusalOf('name')}
        value={value.Name}
        onChange={(Name) => update({ Name })}
      />
      <Select
        label="Condition"
        options={conditions}
        value={condition}
        onChange={(next) =>
          update({
            [condition]: undefined,
            [next]: next === 'Present' || text,
            IgnoreCase: comparesText(next) && value.IgnoreCase,
          })
        }
      />
      {condition !== 'Present' && (
        <TextField
          required
          label="Header value"
          exact
          hint={condition === 'Regex' ? 'It must match the whole value.' : undefined}
          refusal={refusalOf('value')}
          value={text}
          onChange={(next) => update({ [condition]: next })}
        />
      )}
      <div class="row">
        <Checkbox label="Invert" value={value.Invert ?? false} onChange={(Invert) => update({ Invert })} />
        {comparesText(condition) && (
          <Checkbox label="Ignore case" value={value.IgnoreCase ?? false} onChange={(IgnoreCase) => update({ IgnoreCase })} />
        )}
        <button type="button" onClick={onRemove}>
          Remove header
        </button>
      </div>
    </div>
  );
}

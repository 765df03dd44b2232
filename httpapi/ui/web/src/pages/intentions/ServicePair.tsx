import { useId } from 'preact/hooks';
import { useQuery } from '../../api/useQuery';
import { TextField } from '../../components/Form';
import type { Intention } from './intentions';

const sides = [
  ['SourceName', 'Source service'],
  ['DestinationName', 'Destination service'],
] as const;

/** Source and destination fields that suggest registered services. */
export function ServicePair({ value, onChange }: { value: Intention; onChange: (value: Intention) => void }) {
  const id = useId();
  const services = useQuery<Record<string, string[]>>('/v1/catalog/services');
  return (
    <div class="grid">
      {sides.map(([field, label]) => (
        <TextField
          key={field}
          label={label}
          refusal={new RegExp(`^${label}: `)}
          list={id}
          required
          pattern="[^\/]+"
          title="A service name without slashes"
          placeholder="Name, or * for all services"
          value={value[field]}
          onChange={(name) => onChange({ ...value, [field]: name })}
        />
      ))}
      <datalist id={id}>
        {['*', ...Object.keys(services.data ?? {})].map((name) => (
          <option key={name} value={name} />
        ))}
      </datalist>
    </div>
  );
}

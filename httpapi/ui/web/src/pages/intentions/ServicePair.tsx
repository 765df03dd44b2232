import { useId } from 'preact/hooks';
import { useQuery } from '../../api/useQuery';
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
        <div key={field} class="field">
          <label for={id + field}>{label}</label>
          <input
            id={id + field}
            list={id}
            required
            autocomplete="off"
            spellcheck={false}
            pattern="[^\/]+"
            title="A service name without slashes"
            placeholder="Name, or * for all services"
            value={value[field]}
            onInput={(event) => onChange({ ...value, [field]: event.currentTarget.value })}
          />
        </div>
      ))}
      <datalist id={id}>
        {['*', ...Object.keys(services.data ?? {})].map((name) => (
          <option key={name} value={name} />
        ))}
      </datalist>
    </div>
  );
}

import { route } from '../app/router';

/** A `global` object is written to the primary datacenter and replicated to the others. */
export type Scope = 'datacenter' | 'global';

/** Names the datacenter that a write changes. */
export function WriteScope({ scope }: { scope: Scope }) {
  return (
    <span class="muted">
      Datacenter <strong>{route.value.dc}</strong>
      {scope === 'global' && ' and any federated with it'}
    </span>
  );
}

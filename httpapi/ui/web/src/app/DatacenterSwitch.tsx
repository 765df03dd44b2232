import { hrefIn, mayLeave, navigate, route } from './router';
import { settings } from './settings';

export function DatacenterSwitch({ datacenters = [] }: { datacenters?: string[] }) {
  const { dc, section } = route.value;
  function change(select: HTMLSelectElement) {
    if (!mayLeave()) select.value = dc;
    else navigate(hrefIn(select.value, section));
    select.focus(); // arrow keys must be able to reach the next datacenter
  }
  return (
    <div class="field">
      <label for="datacenter-switch">Datacenter</label>
      <select id="datacenter-switch" value={dc} onChange={(event) => change(event.currentTarget)}>
        {[...new Set([settings.Datacenter, dc, ...datacenters])].sort().map((name) => (
          <option key={name} value={name}>
            {name === settings.Datacenter ? `${name} (local)` : name}
          </option>
        ))}
      </select>
    </div>
  );
}

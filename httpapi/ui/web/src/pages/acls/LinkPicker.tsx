import { useState } from 'preact/hooks';
import { useQuery } from '../../api/useQuery';
import { Checkbox, matches, Search } from '../../components/Form';
import { RefusalNotice, useRefusal } from '../../components/Refusal';
import { QueryState } from '../../components/States';
import { itemHref } from './kind';
import type { Link } from './types';

const maxChoices = 100;

export function LinkPicker({
  title,
  links = [],
  onChange,
}: {
  title: 'Policies' | 'Roles';
  links?: Link[];
  onChange: (links: Link[]) => void;
}) {
  const plural = title.toLowerCase();
  const query = useQuery<Link[]>(`/v1/acl/${plural}`);
  const [search, setSearch] = useState('');
  const refusal = useRefusal(title === 'Roles' ? 'No such ACL role' : 'No such ACL policy');
  const choices = (query.data ?? []).filter(({ Name }) => matches(search, Name)).sort((a, b) => a.Name.localeCompare(b.Name));
  return (
    // Enter in the search box must not submit the form.
    <div
      class="field"
      role="group"
      aria-label={title}
      onKeyDown={(event) => event.key === 'Enter' && event.target instanceof HTMLInputElement && event.preventDefault()}
    >
      <strong>{title}</strong>
      <div class="row">
        <Search label={`Find ${plural}`} value={search} onChange={setSearch} />
      </div>
      <QueryState query={query}>
        {() => (
          <div class="acl-choices">
            {choices.slice(0, maxChoices).map(({ ID, Name }) => (
              <Checkbox
                key={ID}
                label={Name}
                value={links.some((link) => link.ID === ID)}
                onChange={(on) => onChange(on ? [...links, { ID, Name }] : links.filter((link) => link.ID !== ID))}
              />
            ))}
            {choices.length === 0 && <span class="muted">No {plural} found.</span>}
            {choices.length > maxChoices && <span class="muted">Search to find more.</span>}
          </div>
        )}
      </QueryState>
      <div class="tags">
        {links.length === 0 && <small>None selected</small>}
        {links.map(({ ID, Name }) => (
          <a key={ID} class="badge info" href={itemHref(plural, ID)}>
            {Name}
          </a>
        ))}
      </div>
      <RefusalNotice refusal={refusal} />
    </div>
  );
}

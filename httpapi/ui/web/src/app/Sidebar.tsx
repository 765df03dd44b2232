import { useState } from 'preact/hooks';
import { Account } from '../auth/Account';
import { Badge } from '../components/Badge';
import { DatacenterSwitch } from './DatacenterSwitch';
import { Icon } from './Icon';
import icon from './icon.svg';
import { href, route, type Route } from './router';
import { sections } from './sections';
import { settings, uiBase } from './settings';
import { ThemeSwitch } from './ThemeSwitch';

/** `needAction` is the number of problem codes that need action. */
export function Sidebar({ datacenters, needAction }: { datacenters?: string[]; needAction: number }) {
  // On narrow screens the menu stays open until the next navigation.
  const [openedAt, setOpenedAt] = useState<Route>();
  const open = openedAt === route.value;
  return (
    <header class="sidebar">
      <a class="skip-link button" href="#main" onClick={skipToContent}>
        Skip to content
      </a>
      <div class="row spread">
        <a class="brand" href={href('overview')}>
          <img src={icon} alt="" width={28} height={28} />
          Lictor
        </a>
        <button
          class="menu-toggle"
          aria-expanded={open}
          aria-controls="menu"
          onClick={() => setOpenedAt(open ? undefined : route.value)}
        >
          <span class="muted">{route.value.dc}</span> <Icon name="menu" /> Menu
        </button>
      </div>
      <div id="menu" class={open ? 'stack open' : 'stack'}>
        <DatacenterSwitch datacenters={datacenters} />
        <nav aria-label="Sections">
          {sections.map(({ name, title }) => (
            <a key={name} href={href(name)} aria-current={name === route.value.section ? 'page' : undefined}>
              <Icon name={name} />
              {title}
              {name === 'overview' && needAction > 0 && <Badge tone="critical">{needAction}</Badge>}
            </a>
          ))}
        </nav>
        <Account />
        <ThemeSwitch />
        <small class="row spread">
          <span>Agent {settings.Node}</span>
          <a href={`${uiBase}_static/licenses.txt`} target="_blank">
            Licenses
          </a>
        </small>
      </div>
    </header>
  );
}

// Following the fragment would count as a navigation and ask about unsaved changes.
function skipToContent(event: Event) {
  event.preventDefault();
  document.getElementById('main')?.focus();
}

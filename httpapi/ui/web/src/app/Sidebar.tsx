import { Account } from '../auth/Account';
import icon from './icon.svg';
import { href, route } from './router';
import { sections } from './sections';

export function Sidebar() {
  return (
    <header class="sidebar">
      <a class="brand" href={href('overview')}>
        <img src={icon} alt="" width={28} height={28} />
        Lictor
      </a>
      <nav aria-label="Sections">
        {sections.map(({ name, title }) => (
          <a key={name} href={href(name)} aria-current={name === route.value.section ? 'page' : undefined}>
            {title}
          </a>
        ))}
      </nav>
      <Account />
    </header>
  );
}

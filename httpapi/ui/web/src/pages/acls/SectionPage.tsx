import type { ComponentChildren } from 'preact';
import { href } from '../../app/router';
import { Page, Tabs } from '../../components/Page';

const tabs = { tokens: 'Tokens', policies: 'Policies', roles: 'Roles', 'auth-methods': 'Auth methods', explain: 'Check access' };

export function SectionPage({
  tab,
  actions,
  children,
}: {
  tab: string;
  actions?: ComponentChildren;
  children: ComponentChildren;
}) {
  return (
    <Page title="Access control" actions={actions}>
      <Tabs tabs={Object.entries(tabs).map(([name, title]) => ({ title, href: href('acls', name), current: name === tab }))} />
      {children}
    </Page>
  );
}

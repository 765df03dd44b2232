import { useState } from 'preact/hooks';
import { href, navigate, route, type Route } from '../../app/router';
import type { SectionProps } from '../../app/sections';
import { settings } from '../../app/settings';
import { useAllowed } from '../../auth/permissions';
import { NotFound } from '../../components/States';
import { authMethods } from './authMethods';
import { bindingRules } from './bindingRules';
import { Disabled } from './Disabled';
import { Explain } from './Explain';
import { ItemList } from './ItemList';
import { ItemPage } from './ItemPage';
import { itemHref, type Kind } from './kind';
import { policies } from './policies';
import { roles } from './roles';
import { SectionPage } from './SectionPage';
import { tokens } from './tokens';
import type { Item } from './types';
import './acls.css';

function KindPages<T extends Item>({ kind, path: [, segment, subpage] }: SectionProps & { kind: Kind<T> }) {
  const writable = useAllowed([['acl', 'write']]);
  // A new object is shown from the write's response: a secondary datacenter replicates it later, or never.
  const [created, setCreated] = useState<{ item: T; on: Route }>();
  function showCreated(item: T) {
    navigate(kind.parent?.(item).href ?? itemHref(kind.plural, kind.id(item)));
    if (!kind.parent) setCreated({ item, on: route.peek() });
  }
  if (segment) {
    const creating = segment === 'create' && !subpage;
    const id = creating ? route.value.query.get('from') : segment;
    return (
      <ItemPage
        key={`${kind.plural}/${creating}/${id}`}
        kind={kind}
        id={id}
        creating={creating}
        created={created?.on === route.value ? created.item : undefined}
        onCreated={showCreated}
        writable={writable}
      />
    );
  }
  return (
    <SectionPage
      tab={kind.plural}
      actions={
        writable && (
          <a class="button primary" href={href('acls', kind.plural, 'create')}>
            Create {kind.noun}
          </a>
        )
      }
    >
      <ItemList key={kind.plural} kind={kind} />
    </SectionPage>
  );
}

export default function AccessControl({ path }: SectionProps) {
  if (!settings.ACLs) return <Disabled />;
  switch (path[0] || 'tokens') {
    case 'tokens':
      return <KindPages kind={tokens} path={path} />;
    case 'policies':
      return <KindPages kind={policies} path={path} />;
    case 'roles':
      return <KindPages kind={roles} path={path} />;
    case 'auth-methods':
      return <KindPages kind={authMethods} path={path} />;
    case 'binding-rules':
      return <KindPages kind={bindingRules} path={path} />;
    case 'explain':
      return <Explain />;
    default:
      return <NotFound />;
  }
}

import { href } from '../../app/router';
import { IfAllowed } from '../../auth/IfAllowed';
import { Page } from '../../components/Page';
import { breadcrumbs, writePermission } from './entries';
import { EntryForm } from './EntryForm';
import { kinds } from './kinds';

export function NewEntry({ kind = '' }: { kind?: string }) {
  const chosen = kinds.get(kind);
  if (chosen?.template) {
    return (
      <Page title={`New ${kind} entry`} subtitle={chosen.purpose} breadcrumbs={breadcrumbs()}>
        <EntryForm key={kind} stored={null} template={{ Kind: kind, ...chosen.template }} />
      </Page>
    );
  }
  return (
    <Page title="New config entry" subtitle="Choose a kind to start from its template" breadcrumbs={breadcrumbs()}>
      <nav class="grid" aria-label="Kinds">
        {[...kinds].map(
          ([name, { purpose, template }]) =>
            template && (
              <IfAllowed key={name} to={[writePermission(name)]}>
                <a class="card" href={href('config', 'create', name)}>
                  <strong>{name}</strong>
                  <p class="muted">{purpose}</p>
                </a>
              </IfAllowed>
            ),
        )}
      </nav>
    </Page>
  );
}

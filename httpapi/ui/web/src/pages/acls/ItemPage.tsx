import { useQuery } from '../../api/useQuery';
import { href } from '../../app/router';
import { Page } from '../../components/Page';
import { Empty, QueryState } from '../../components/States';
import { ItemEditor, type EditorProps } from './ItemEditor';
import { isMissing, itemPath } from './kind';
import type { Item } from './types';

/** Loads the object to edit or, when creating one, the object to clone. */
export function ItemPage<T extends Item>({ id, created, ...props }: EditorProps<T> & { id: string | null; created?: T }) {
  const { kind, creating } = props;
  const query = useQuery<T>(id && itemPath(kind.singular, id));
  if (!id) return <ItemEditor {...props} initial={kind.blank()} />;
  const item = query.data ?? created;
  if (item) return <ItemEditor {...props} initial={creating ? (kind.clone(item) ?? kind.blank()) : item} />;
  return (
    <Page title={id} breadcrumbs={[{ title: kind.title, href: href('acls', kind.plural) }]}>
      {isMissing(query.error) ? (
        <Empty title={`This ${kind.noun} does not exist`}>It was deleted, or belongs to another datacenter.</Empty>
      ) : (
        <QueryState query={query}>{() => null}</QueryState>
      )}
    </Page>
  );
}

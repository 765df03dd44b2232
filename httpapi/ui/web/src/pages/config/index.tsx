import type { SectionProps } from '../../app/sections';
import { NotFound } from '../../components/States';
import { EntryList } from './EntryList';
import { EntryPage } from './EntryPage';
import { kinds } from './kinds';
import { NewEntry } from './NewEntry';

export default function Config({ path: [kind, name] }: SectionProps) {
  if (!kind) return <EntryList />;
  if (kind === 'create') return <NewEntry kind={name} />;
  return name && kinds.has(kind) ? <EntryPage key={`${kind}/${name}`} kind={kind} name={name} /> : <NotFound />;
}

import { route } from '../../app/router';
import { CreatePage } from './CreatePage';
import { FolderPage } from './FolderPage';
import { KeyPage } from './KeyPage';
import { resolve } from './paths';
import './kv.css';

export default function KV({ path }: { path: string[] }) {
  const { query } = route.value;
  const { page, name } = resolve(path, query);
  const showHistory = query.has('history');
  if (page === 'create') return <CreatePage key={name} prefix={name} />;
  if (page === 'key') return <KeyPage key={name} name={name} showHistory={showHistory} />;
  return <FolderPage key={name} folder={name} tab={showHistory ? 'history' : query.has('compare') ? 'compare' : 'keys'} />;
}

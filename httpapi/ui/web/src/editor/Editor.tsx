import { QueryState } from '../components/States';
import { useModule } from '../components/useModule';
import type { EditorProps } from './props';
import './editor.css';

const load = () => import('./CodeMirror');

/** A code editor that preserves line endings and a byte order mark. Tab leaves it. */
export function Editor(props: EditorProps) {
  return <QueryState query={useModule(load)}>{({ CodeMirror }) => <CodeMirror {...props} />}</QueryState>;
}

import { QueryState } from '../components/States';
import { useModule } from '../components/useModule';
import type { Language } from './language';
import './editor.css';

export interface EditorProps {
  /** The name for screen readers. */
  label: string;
  value: string;
  language: Language;
  readOnly?: boolean;
  onChange?: (value: string) => void;
  /** Receives the first syntax error, or undefined. Large values are checked only after a pause in typing. */
  onValidate?: (problem: string | undefined) => void;
}

const load = () => import('./CodeMirror');

/** A code editor that preserves line endings and a byte order mark. Tab leaves it. */
export function Editor(props: EditorProps) {
  return <QueryState query={useModule(load)}>{({ CodeMirror }) => <CodeMirror {...props} />}</QueryState>;
}

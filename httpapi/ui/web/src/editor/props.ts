import type { Language } from './language';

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

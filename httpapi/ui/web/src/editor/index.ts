export { Diff } from './Diff';
export { Editor } from './Editor';
export { detectLanguage, type Language } from './language';

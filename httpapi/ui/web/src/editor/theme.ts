import { HighlightStyle, syntaxHighlighting } from '@codemirror/language';
import { EditorView } from '@codemirror/view';
import { tags } from '@lezer/highlight';

const panel = { background: 'var(--subtle)', color: 'var(--text)', borderColor: 'var(--border)' };
const control = { ...panel, background: 'var(--surface)', borderRadius: '4px', fontSize: 'inherit' };

export const theme = [
  EditorView.theme({
    '&': { maxHeight: '60vh', fontSize: '0.8125rem' },
    '&.cm-focused': { outline: 'none' },
    '.cm-scroller': { overflow: 'auto', fontFamily: 'var(--mono)', lineHeight: '1.6' },
    '.cm-content, .cm-gutter': { minHeight: '12rem' },
    '.cm-content': { padding: '0.5rem 0', caretColor: 'var(--text)' },
    '.cm-gutters': { ...panel, color: 'var(--muted)' },
    '.cm-lineNumbers .cm-gutterElement': { minWidth: '2.5rem', padding: '0 0.5rem' },
    '.cm-panels, .cm-tooltip': panel,
    '.cm-button, .cm-button:active, .cm-textfield': control,
    '.cm-panel [name=close]': { color: 'inherit' },
    '.cm-searchMatch': { background: 'var(--warning-soft)' },
    '.cm-searchMatch-selected': { outline: '1px solid var(--warning)' },
    '.cm-specialChar': { color: 'var(--critical)' },
    // The default underline is a data: URL, which the CSP forbids.
    '.cm-lintRange-error': { backgroundImage: 'none', textDecoration: 'underline wavy var(--critical)' },
  }),
  syntaxHighlighting(
    HighlightStyle.define([
      {
        tag: [tags.propertyName, tags.definition(tags.variableName), tags.keyword, tags.typeName, tags.heading],
        color: 'var(--accent)',
      },
      { tag: [tags.string, tags.quote], color: 'var(--passing)' },
      { tag: [tags.number, tags.bool, tags.null, tags.escape, tags.labelName], color: 'var(--warning)' },
      { tag: [tags.comment, tags.meta], color: 'var(--muted)', fontStyle: 'italic' },
    ]),
  ),
];

import { setDiagnostics } from '@codemirror/lint';
import { Compartment, EditorState } from '@codemirror/state';
import { EditorView } from '@codemirror/view';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { EditorProps } from './props';
import { baseExtensions, extensionsFor } from './extensions';
import { Source } from './Source';
import { validate } from './validate';

const options = new Compartment();
const maxImmediateValidation = 16 << 10;
const validationDelay = 400;

export function CodeMirror(props: EditorProps) {
  const { label, value, language, readOnly } = props;
  const host = useRef<HTMLDivElement>(null);
  const source = useRef<Source>(null);
  const latest = useRef(props);
  latest.current = props;
  const [view, setView] = useState<EditorView>();
  const [problem, setProblem] = useState<string>();

  useLayoutEffect(() => {
    // In a shadow root CodeMirror uses constructed style sheets. The CSP forbids its <style> element.
    const root = host.current!.attachShadow({ mode: 'open' });
    const created = new EditorView({ parent: root, root });
    setView(created);
    return () => created.destroy();
  }, []);

  useLayoutEffect(() => {
    if (!view || source.current?.value === value) return;
    const loaded = (source.current = new Source(value));
    const listener = EditorView.updateListener.of(({ docChanged, changes }) => {
      if (docChanged) latest.current.onChange?.(loaded.apply(changes));
    });
    view.setState(
      EditorState.create({ doc: loaded.doc, extensions: [baseExtensions, listener, options.of(extensionsFor(latest.current))] }),
    );
  }, [view, value]);

  useLayoutEffect(() => {
    view?.dispatch({ effects: options.reconfigure(extensionsFor({ label, language, readOnly })) });
  }, [view, label, language, readOnly]);

  useLayoutEffect(() => {
    if (!view) return;
    const check = () => {
      const { doc } = view.state;
      const found = validate(language, doc.toString());
      const { from, to, number } = doc.lineAt(Math.min(found?.offset ?? 0, doc.length));
      const message = found && `Line ${number}: ${found.message}`;
      view.dispatch(setDiagnostics(view.state, message ? [{ from, to, message, severity: 'error' }] : []));
      setProblem(message);
      latest.current.onValidate?.(message);
    };
    if (value.length <= maxImmediateValidation) return check();
    const timer = setTimeout(check, validationDelay);
    return () => clearTimeout(timer);
  }, [view, value, language]);

  return (
    <div class="editor">
      <div ref={host} />
      <div class={problem ? 'editor-status invalid' : 'editor-status'} aria-live="polite">
        {problem ?? (language === 'text' ? 'Plain text' : `${language.toUpperCase()}, no syntax errors`)}
      </div>
    </div>
  );
}

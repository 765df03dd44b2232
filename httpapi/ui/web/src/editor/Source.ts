import { Text, type ChangeSet } from '@codemirror/state';

const lineBreak = /\r\n?|\n/g;

/** Tracks the byte order mark and each line's ending, which a CodeMirror document does not hold. */
export class Source {
  value: string;
  doc: Text;
  private endings: string[];
  private readonly bom: string;
  private readonly original: { doc: Text; endings: string[] };

  constructor(value: string) {
    this.value = value;
    this.bom = value.startsWith('\ufeff') ? '\ufeff' : '';
    this.doc = Text.of(value.slice(this.bom.length).split(lineBreak));
    this.endings = value.match(lineBreak) ?? [];
    this.original = { doc: this.doc, endings: this.endings };
  }

  /** Applies an edit and returns the new value. New lines end in CRLF where the line that they are inserted in does, and else in LF. */
  apply(changes: ChangeSet) {
    const parts: string[][] = [];
    let next = 0;
    changes.iterChanges((from, to, _newFrom, _newTo, inserted) => {
      const first = this.doc.lineAt(from).number - 1;
      const ending = (this.endings[first] ?? this.original.endings.at(-1)) === '\r\n' ? '\r\n' : '\n';
      parts.push(this.endings.slice(next, first), Array<string>(inserted.lines - 1).fill(ending));
      next = this.doc.lineAt(to).number - 1;
    });
    this.doc = changes.apply(this.doc);
    this.endings = this.doc.eq(this.original.doc) ? this.original.endings : [...parts, this.endings.slice(next)].flat();
    this.value =
      this.bom +
      this.doc
        .toJSON()
        .map((line, i) => line + this.endingOf(line, i))
        .join('');
    return this.value;
  }

  private endingOf(line: string, i: number) {
    const ending = this.endings[i] ?? '';
    // The LF of an empty line would join a preceding CR, and the line would be lost.
    return !line && ending === '\n' && this.endings[i - 1] === '\r' ? '\r\n' : ending;
  }
}

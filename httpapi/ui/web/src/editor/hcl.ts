import { Problem } from './Problem';

const blank = /\s+|(#|\/\/).*|\/\*[^]*?\*\//y;
const identifier = /[\p{L}_][\p{L}\p{Nd}_.-]*/uy;
const literal = /(true|false|-?(0[xX][\da-fA-F]+|(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?))(?![\w.])/y;
const heredoc = /<<-?(\w+)\n(?:[^\n]*\n)*?[ \t]*\1(?=\n|$)/y;
const escape = /\\([abfnrtv\\"]|[0-7]{3}|x[\da-fA-F]{2}|u[\da-fA-F]{4}|U[\da-fA-F]{8})/y;

/** A syntax check for HCL 1. The highlighter's grammar is HCL 2, which has other rules for commas, keys and bare words. */
class Parser {
  private offset = 0;

  constructor(private readonly text: string) {}

  file() {
    while (this.peek()) this.item();
  }

  private match(pattern: RegExp) {
    pattern.lastIndex = this.offset;
    if (!pattern.test(this.text)) return false;
    this.offset = pattern.lastIndex;
    return true;
  }

  /** Skips white space and comments, and returns the next character. */
  private peek() {
    while (this.match(blank));
    return this.text[this.offset];
  }

  private take(character: string) {
    if (this.peek() !== character) return false;
    this.offset++;
    return true;
  }

  private key() {
    return this.string() || this.match(identifier);
  }

  private item() {
    const start = this.offset;
    if (!this.key()) throw new Problem(start, 'Expected a name');
    if (!this.take('=')) {
      while (this.key());
      if (this.peek() !== '{') throw new Problem(start, 'Expected "=" after a name, or "{" to start a block');
    }
    this.value();
    this.take(',');
  }

  private value() {
    if (this.take('{')) this.until('}', () => this.item());
    else if (this.take('[')) this.until(']', () => this.element());
    else if (!this.string() && !this.match(literal) && !this.match(heredoc)) {
      throw new Problem(this.offset, 'Expected a quoted string, heredoc, number, boolean, list or object');
    }
  }

  private element() {
    this.value();
    if (!this.take(',') && this.peek() !== ']') throw new Problem(this.offset, 'Expected "," or "]"');
  }

  private until(closing: string, parse: () => void) {
    const start = this.offset;
    while (!this.take(closing)) {
      if (!this.peek()) throw new Problem(start, `Missing "${closing}"`);
      parse();
    }
  }

  private string() {
    if (!this.take('"')) return false;
    const start = this.offset;
    let depth = 0; // of ${...}, which may contain quotes and line breaks
    for (;;) {
      if (this.match(escape)) continue;
      const character = this.text[this.offset++];
      if (!character || (character === '\n' && !depth)) throw new Problem(start, 'Missing closing quote');
      if (character === '\\') throw new Problem(this.offset, 'Invalid escape sequence');
      if (character === '"' && !depth) return true;
      if (character === '{' && (depth || this.text[this.offset - 2] === '$')) depth++;
      if (character === '}' && depth) depth--;
    }
  }
}

/** Throws the first syntax error. */
export const checkHCL = (text: string) => new Parser(text).file();

/** Collects and applies the loader's edits to a source text. They keep every line number, and nest as the syntax does. */

export interface Span {
  readonly start: number;
  readonly end: number;
}

interface Edit extends Span {
  readonly text: string;
  /** Orders the edits at one offset: inner spans close, outer ones close, outer ones open, inner ones open. */
  readonly order: readonly [phase: number, within: number];
}

const [closing, inserting, opening, replacing] = [0, 1, 2, 3];

export interface Edited {
  readonly code: string;
  /** Where a character of the original text is in `code`. */
  readonly offsetOf: (original: number) => number;
}

export class Edits {
  readonly #text: string;
  readonly #edits: Edit[] = [];

  constructor(text: string) {
    this.#text = text;
  }

  /** Insertions at one offset keep the order of the calls. */
  insert(offset: number, text: string): void {
    this.#edits.push({ start: offset, end: offset, text, order: [inserting, 0] });
  }

  /** Of two wraps around one span, the later is the inner. */
  wrap({ start, end }: Span, before: string, after: string): void {
    this.#edits.push({ start, end: start, text: before, order: [opening, -end] });
    this.#edits.unshift({ start: end, end, text: after, order: [closing, -start] });
  }

  /** Keeps the span's line breaks, and its width if `text` fits. */
  replace({ start, end }: Span, text: string): void {
    const blank = this.#text.slice(start, end).replace(/./g, " ");
    const padded = blank.replace(/^ */, (spaces) => text.padEnd(spaces.length));
    this.#edits.push({ start, end, text: padded, order: [replacing, 0] });
  }

  apply(head: string, tail: string): Edited {
    const sorted = this.#edits.toSorted(
      (a, b) => a.start - b.start || a.order[0] - b.order[0] || a.order[1] - b.order[1],
    );
    const shifts = [{ from: 0, by: head.length }];
    let code = head;
    let copied = 0;
    for (const { start, end, text } of sorted) {
      code += this.#text.slice(copied, start) + text;
      copied = end;
      shifts.push({ from: end, by: code.length - end });
    }
    return {
      code: code + this.#text.slice(copied) + tail,
      offsetOf: (offset) => offset + (shifts.findLast(({ from }) => from <= offset)?.by ?? 0),
    };
  }
}

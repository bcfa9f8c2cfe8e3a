/** The SQL editor: CodeMirror, with completion of tables and columns, and a mark for the place of an error. */
import {
  autocompletion,
  closeBrackets,
  closeBracketsKeymap,
  type CompletionSource,
} from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { SQLite, sql } from "@codemirror/lang-sql";
import { bracketMatching, HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { Compartment, type Extension, StateEffect, StateField } from "@codemirror/state";
import {
  Decoration,
  type DecorationSet,
  EditorView,
  keymap,
  lineNumbers,
  placeholder,
} from "@codemirror/view";
import { tags } from "@lezer/highlight";
import { quoteName } from "../../../core/sql/quoting.ts";
import { h } from "../../ui/dom.ts";
import type { Table } from "../session.ts";
import type { Span } from "./script.ts";

const markError = StateEffect.define<Span | null>();

const errorMark = StateField.define<DecorationSet>({
  create: () => Decoration.none,
  update(marks, { effects, docChanged }) {
    for (const effect of effects) {
      if (!effect.is(markError)) continue;
      if (effect.value === null) return Decoration.none;
      return Decoration.set(
        Decoration.mark({ class: "sql-error" }).range(effect.value.from, effect.value.to),
      );
    }
    return docChanged ? Decoration.none : marks;
  },
  provide: (field) => EditorView.decorations.from(field),
});

const colours = HighlightStyle.define([
  { tag: tags.keyword, color: "var(--gossip)" },
  { tag: tags.string, color: "var(--accent)" },
  { tag: [tags.number, tags.bool, tags.null], color: "var(--copper)" },
  { tag: [tags.typeName, tags.standard(tags.name)], color: "var(--extra)" },
  { tag: tags.comment, color: "var(--soft)", fontStyle: "italic" },
]);

const theme = EditorView.theme({
  "&": { height: "100%" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { fontFamily: "var(--mono)", lineHeight: "1.6" },
  ".cm-content": { padding: "10px 0", caretColor: "var(--ink)" },
  ".cm-gutters": {
    background: "var(--panel)",
    color: "var(--soft)",
    border: "none",
    padding: "0 4px 0 8px",
  },
  ".cm-placeholder": { color: "var(--soft)" },
  ".cm-tooltip": {
    background: "var(--raised)",
    border: "1px solid var(--line)",
    borderRadius: "6px",
    boxShadow: "var(--shadow)",
    overflow: "hidden",
  },
  ".cm-tooltip.cm-tooltip-autocomplete > ul": { fontFamily: "var(--mono)" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul > li": { padding: "3px 10px" },
  ".cm-tooltip-autocomplete ul li[aria-selected]": {
    background: "var(--accent)",
    color: "var(--accent-ink)",
  },
  ".sql-error": {
    textDecoration: "underline wavy var(--drop)",
    textUnderlineOffset: "4px",
    background: "var(--drop-wash)",
  },
});

export class Editor {
  readonly root = h("div", { class: "editor" });
  readonly #view: EditorView;
  readonly #language = new Compartment();
  #tables: readonly Table[] = [];

  constructor(text: string, run: () => void, changed: (text: string) => void) {
    // In a shadow root CodeMirror adds its styles without a <style> element, which the page's policy forbids.
    const root = this.root.attachShadow({ mode: "open" });
    const onRun = (): boolean => {
      run();
      return true;
    };
    this.#view = new EditorView({
      doc: text,
      selection: { anchor: text.length },
      root,
      parent: root,
      extensions: [
        keymap.of([
          { key: "Mod-Enter", run: onRun },
          ...closeBracketsKeymap,
          ...defaultKeymap,
          ...historyKeymap,
        ]),
        this.#language.of(languageFor([])),
        history(),
        lineNumbers(),
        closeBrackets(),
        bracketMatching(),
        autocompletion({ icons: false }),
        syntaxHighlighting(colours),
        placeholder("SELECT …"),
        errorMark,
        theme,
        EditorView.lineWrapping,
        EditorView.contentAttributes.of({ "aria-label": "SQL" }),
        EditorView.updateListener.of(({ docChanged }) => docChanged && changed(this.text)),
      ],
    });
  }

  get text(): string {
    return this.#view.state.doc.toString();
  }

  /** The selection, or all of the text if nothing is selected. */
  get chosen(): Span {
    const { selection, doc } = this.#view.state;
    return selection.main.empty ? { from: 0, to: doc.length } : selection.main;
  }

  focus(): void {
    this.#view.focus();
  }

  setText(insert: string): void {
    this.#view.dispatch({ changes: { from: 0, to: this.#view.state.doc.length, insert } });
    this.focus();
  }

  setTables(tables: readonly Table[]): void {
    // Reconfiguring closes an open list of completions.
    if (tables === this.#tables || JSON.stringify(tables) === JSON.stringify(this.#tables)) return;
    this.#tables = tables;
    this.#view.dispatch({ effects: this.#language.reconfigure(languageFor(tables)) });
  }

  clearError(): void {
    this.#view.dispatch({ effects: markError.of(null) });
  }

  /** Marks the place and scrolls to it. @returns its line and column, in words */
  showError(place: Span): string {
    this.#view.dispatch({ effects: [markError.of(place), EditorView.scrollIntoView(place.from)] });
    const line = this.#view.state.doc.lineAt(place.from);
    return `Line ${line.number}, column ${place.from - line.from + 1}`;
  }
}

function languageFor(tables: readonly Table[]): Extension {
  const option = (label: string, detail: string) => ({
    label,
    detail,
    boost: 1,
    apply: /^[a-z_]\w*$/i.test(label) ? label : quoteName(label),
  });
  const columnsOf = ({ name, columns }: Table) =>
    columns.map((column) => option(column.name, name));
  const schema = Object.fromEntries(
    tables.map((table) => [
      table.name.replaceAll(".", "\\."),
      {
        self: option(table.name, table.kind === "view" ? "view" : "table"),
        children: columnsOf(table),
      },
    ]),
  );
  // The library completes columns only after a table's name and a dot. This adds those of the tables in the text.
  const bareColumns: CompletionSource = (context) => {
    const word = context.matchBefore(/[.'"]?\w*/);
    if (word === null || /^[.'"]/.test(word.text) || (word.text === "" && !context.explicit))
      return null;
    const text = context.state.doc.toString().toLowerCase();
    const named = tables.filter(({ name }) => text.includes(name.toLowerCase()));
    return { from: word.from, options: named.flatMap(columnsOf), validFor: /^\w*$/ };
  };
  return [
    sql({ dialect: SQLite, schema, upperCaseKeywords: true }),
    SQLite.language.data.of({ autocomplete: bareColumns }),
  ];
}

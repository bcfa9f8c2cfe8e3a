/** The field for one column in the console's form for a row: the value, its type, and who wrote it. */
import {
  type StorageClass,
  storageClassOf,
  type Value,
  valuesEqual,
} from "../../../core/crdt/value.ts";
import { h, setText } from "../../ui/dom.ts";
import { bytes } from "../format.ts";
import { type Cell, previewOf } from "../grid.ts";
import type { Column } from "../session.ts";
import {
  declaredClass,
  guessValue,
  type Kind,
  kindOf,
  parseValue,
  textOf,
  typedValue,
  unaltered,
} from "../values.ts";
import { button, download, messageOf, symbol } from "../widgets.ts";
import { type Picker, pickerFor } from "./picker.ts";

export interface FieldOptions {
  readonly column: Pick<Column, "name"> & Partial<Column>;
  /** What its foreign key refers to. */
  readonly target?: string | undefined;
  /** Null in a new row. */
  readonly cell: Cell | null;
  readonly isEditable: boolean;
  /** Fetches a value that `cell` has only the start of; null if that is not possible. */
  readonly load: (() => Promise<Value>) | null;
}

/** `default`: the column is left out of the INSERT. */
type Choice = StorageClass | "default";

const maxHexBytes = 16_384;
/** In JSON one byte takes up to four characters, and a node accepts requests of 64 MiB. */
const maxFileBytes = 15_000_000;
let lastId = 0;

export class ValueField {
  readonly root: HTMLElement;
  readonly name: string;
  readonly note = h("p", { class: "hint", id: `note-${++lastId}` });
  readonly #options: FieldOptions;
  readonly #text = h("textarea", {
    id: `value-${lastId}`,
    rows: 1,
    spellcheck: "false",
    "aria-describedby": this.note.id,
  });
  readonly #type: HTMLSelectElement;
  readonly #kind: Kind | undefined;
  /** Stands in for the text area, which still holds the value, until a type is chosen. */
  #picker: Picker | null = null;
  readonly #state = h("span", { class: "hint" });
  readonly #files = h("div", { class: "file-actions" });
  readonly #error = h("p", { class: "field-error", role: "alert" });
  /** The value is too large for the text area, which then shows only a preview. */
  #isLarge: boolean;
  #file: Uint8Array | null = null;
  #isTouched = false;
  #isTypeChosen = false;

  constructor(options: FieldOptions) {
    const { column, cell, isEditable } = options;
    this.#options = options;
    this.name = column.name;
    const value = cell?.value ?? null;
    this.#kind = value instanceof Uint8Array ? undefined : kindOf(column.type ?? "");
    this.#isLarge =
      cell?.size !== undefined || (value instanceof Uint8Array && value.length > maxHexBytes);
    const choices = [
      ...(cell === null ? ["default"] : []),
      "null",
      "text",
      "integer",
      "real",
      "blob",
    ];
    this.#type = h(
      "select",
      { "aria-label": `Type of ${column.name}`, disabled: !isEditable },
      ...choices.map((choice) => h("option", { value: choice }, choice.toUpperCase())),
    );
    this.#type.value = cell === null ? "default" : storageClassOf(value);
    this.#text.value = cell !== null && this.#isLarge ? previewOf(cell) : textOf(value);
    this.#text.addEventListener("input", () => this.#typed());
    this.#type.addEventListener("change", () => this.#chosen());
    this.#addFileActions();
    const traits = [
      column.type,
      column.not_null === true && "NOT NULL",
      column.generated === true && "generated",
      options.target !== undefined && `refers to ${options.target}`,
    ];
    this.root = h(
      "div",
      { class: "field" },
      h(
        "div",
        { class: "field-head" },
        h("label", { for: this.#text.id }, Boolean(column.key) && symbol("key"), column.name),
        h("span", { class: "hint" }, traits.filter(Boolean).join(" · ")),
        this.#type,
      ),
      this.#text,
      this.#files,
      this.#error,
      this.note,
    );
    if (isEditable) this.#addPicker();
    this.#draw();
  }

  #addPicker(): void {
    const picker = pickerFor(this.#kind, this.#text.value);
    if (picker?.show(this.#text.value) !== true) return;
    this.#picker = picker;
    picker.input.id = this.#text.id;
    picker.input.addEventListener("input", () => {
      this.#text.value = picker.read();
      this.#typed();
    });
    this.#text.replaceWith(h("div", { class: "actions" }, picker.input, this.#state));
  }

  focus(): void {
    (this.#picker?.input ?? this.#text).focus();
  }

  /** The value to write; undefined if there is none. @throws RangeError, which the field shows */
  read(): Value | undefined {
    const choice = this.#type.value as Choice;
    const { cell, column } = this.#options;
    // A text area turns every line break into \n.
    const hasCrLf = typeof cell?.value === "string" && cell.value.includes("\r\n");
    const text = hasCrLf ? this.#text.value.replaceAll("\n", "\r\n") : this.#text.value;
    try {
      // The control reports half a date as none.
      if (this.#picker?.input.validity.badInput === true)
        throw new RangeError(`Complete the ${this.#kind}, or clear it.`);
      if (!this.#isTouched || choice === "default") return undefined;
      const value =
        this.#file ??
        (this.#isChecked
          ? typedValue(text, column.type ?? "", cell?.value ?? null)
          : unaltered(parseValue(text, choice), text, column.type ?? ""));
      return cell !== null && cell.size === undefined && valuesEqual(cell.value, value)
        ? undefined
        : value;
    } catch (error) {
      this.#complain(error);
      this.focus();
      throw error;
    }
  }

  get isTouched(): boolean {
    return this.#isTouched;
  }

  /** Whether input is checked against the declared type, such as DATE. Choosing a storage type turns the check off. */
  get #isChecked(): boolean {
    return this.#kind !== undefined && !this.#isTypeChosen;
  }

  /** Typing into a NULL chooses the type that suits the column. */
  #typed(): void {
    const { column, cell } = this.#options;
    const isOpen = (cell?.value ?? null) === null && !this.#isTypeChosen;
    if (
      isOpen ||
      this.#isChecked ||
      this.#type.value === "null" ||
      this.#type.value === "default"
    ) {
      const { value } = this.#text;
      const suited = declaredClass(column.type ?? "") ?? storageClassOf(guessValue(value));
      this.#type.value = value !== "" ? suited : cell === null ? "default" : "null";
    }
    this.#touch();
  }

  #chosen(): void {
    this.#isTypeChosen = this.#type.value !== "null" && this.#type.value !== "default";
    if (this.#isLarge || !this.#isTypeChosen) this.#text.value = "";
    if (this.#isTypeChosen) {
      this.#picker?.input.parentElement?.replaceWith(this.#text);
      this.#picker = null;
    } else this.#picker?.show("");
    this.#isLarge = false;
    this.#file = null;
    this.#touch();
  }

  #touch(): void {
    this.#isTouched = true;
    this.#complain(null);
    this.#draw();
  }

  #complain(error: unknown): void {
    setText(this.#error, error === null ? "" : messageOf(error));
    this.#text.ariaInvalid = String(error !== null);
  }

  #draw(): void {
    const { column, isEditable } = this.#options;
    const choice = this.#type.value as Choice;
    const usual = column.default ?? (column.not_null === true ? "required" : "NULL");
    const hints: Partial<Record<Choice, string>> = {
      default: usual,
      null: "NULL",
      text: "empty text",
      blob: "hexadecimal digits",
    };
    this.#text.placeholder = hints[choice] ?? "";
    this.#text.readOnly = !isEditable || this.#isLarge;
    this.#text.className = this.#kind === "json" ? "json" : choice;
    const { value, placeholder } = this.#text;
    setText(
      this.#state,
      value === "" ? placeholder : this.#kind === "boolean" ? String(value === "1") : "",
    );
    this.#files.hidden = choice !== "blob" && !this.#isLarge;
  }

  #addFileActions(): void {
    const { cell, isEditable, load } = this.#options;
    const attempt = (work: () => Promise<void>) => () =>
      void work().catch((error: unknown) => this.#complain(error));
    const save = attempt(async () => {
      const value = cell?.size === undefined ? cell?.value : await load?.();
      download(this.name, [value as BlobPart], "application/octet-stream");
    });
    const size = cell?.size ?? (cell?.value instanceof Uint8Array ? cell.value.length : null);
    if (size !== null && (cell?.size === undefined || load !== null))
      this.#files.append(button(`Download ${bytes(size)}`, save, {}, "download"));
    if (!isEditable) return;
    const take = attempt(async () => {
      const file = chooser.files?.[0];
      if (file === undefined) return;
      if (file.size > maxFileBytes)
        throw new RangeError(`A file may have at most ${bytes(maxFileBytes)}.`);
      this.#file = new Uint8Array(await file.arrayBuffer());
      this.#isLarge = true;
      this.#type.value = "blob";
      this.#text.value = `${file.name} · ${bytes(file.size)}`;
      this.#touch();
    });
    const chooser = h("input", { type: "file", hidden: true, onchange: take });
    this.#files.append(
      button("Choose a file", () => chooser.click(), {}, "open"),
      chooser,
    );
  }
}

/** The browser's own controls for booleans, dates and times, as editors of a value's text. */
import { h } from "../../ui/dom.ts";
import type { Kind } from "../values.ts";

export interface Picker {
  readonly input: HTMLInputElement;
  read(): string;
  /** @returns false if the control cannot hold the text exactly, such as a time with a zone. */
  show(text: string): boolean;
}

const types: Partial<Record<Kind, string>> = {
  date: "date",
  timestamp: "datetime-local",
  time: "time",
};

/** @param old the stored text. Times compare as text, so a new one is written in the same form. */
export function pickerFor(kind: Kind | undefined, old: string): Picker | null {
  if (kind === "boolean") {
    const input = h("input", { type: "checkbox" });
    const show = (text: string): boolean => {
      [input.checked, input.indeterminate] = [text === "1", text === ""];
      return /^[01]?$/.test(text);
    };
    return { input, show, read: () => (input.checked ? "1" : "0") };
  }
  const type = kind && types[kind];
  if (type === undefined) return null;
  const input = h("input", { type, step: 1 });
  const read = (): string =>
    input.value.replace(/(^|T)\d\d:\d\d$/, "$&:00").replace("T", old.includes("T") ? "T" : " ");
  const show = (text: string): boolean => {
    input.value = text;
    return read() === text;
  };
  return { input, show, read };
}

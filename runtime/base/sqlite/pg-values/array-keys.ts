/** Compares arrays, and their elements, by value. Here `citext` is a type of element, although it is stored as `text` is. */
import { shapeOf } from "./arrays.ts";
import { elementOf, formOf, isNumber } from "./casts.ts";
import { numericKey } from "./decimals.ts";
import { inetKey, parseInet } from "./inet.ts";
import { parseJson } from "./json.ts";
import { jsonbKey } from "./jsonb-operators.ts";
import { changeCase } from "./strings.ts";
import { bytesOf, numericOf, type Stored, textForms, textOf } from "./text-forms.ts";
import { intervalLength } from "./time-arithmetic.ts";

/** The same for equal elements, however they are spelled. */
export function elementKey(element: string, value: Stored): Stored {
  if (element === "jsonb") return jsonbKey(parseJson(textOf(value)));
  if (element === "interval") return numericKey(intervalLength(value));
  return element === "citext" ? changeCase(textOf(value), "toLowerCase") : value;
}

/** Text that sorts as the array does: by its elements, with NULL last, and then by its shape. */
export function arrayOrder(array: Stored, type: string): string {
  const storedType = type === "citext[]" ? "text[]" : type;
  const element = elementOf(storedType) ?? "text";
  const { items, lengths, starts } = shapeOf(formOf(storedType).format(array));
  const keys = items.map((item) => {
    if (item === null) return "2";
    const value = textForms[element].parse(item);
    const key = isNumber(element)
      ? numericKey(numericOf(value))
      : element === "inet"
        ? inetKey(parseInet(item))
        : elementKey(type.slice(0, -2), value);
    return `1${bytesOf(key).toString("hex")} `;
  });
  return `${keys.join("")}0${[lengths.length, ...lengths, ...starts].map((n) => 5e9 + n).join()}`;
}

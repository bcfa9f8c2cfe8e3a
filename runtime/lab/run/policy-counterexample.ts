/** Formats the values for which a user's merge policy breaks a CRDT law, such as commutativity, for an error message. */
import { type CustomPolicy, type PolicyValue, shownBy } from "../../../core/crdt/custom-policy.ts";

/** Values by the expressions that give them, such as "join(a, b)". */
export type Named = Readonly<Record<string, PolicyValue | null>>;

const maxCharacters = 160;

/** @param sides the two values that should be equal. Long ones are cut around their first difference. */
export function counterexample(
  policy: CustomPolicy,
  what: string,
  given: Named,
  sides: Named = {},
): string {
  const textOf = (value: PolicyValue | null): string => shownBy(policy, value) ?? literal(value);
  const lines = Object.entries(given).map(
    ([name, value]) => `${name} = ${excerpt(textOf(value), 0)}`,
  );
  let texts = Object.values(sides).map(textOf);
  if (texts[0] !== undefined && texts[0] === texts[1]) {
    lines.push(`both sides are shown as ${excerpt(texts[0], 0)}`);
    texts = Object.values(sides).map(literal);
  }
  const [left = "", right = ""] = texts;
  let common = 0;
  while (common < left.length && left[common] === right[common]) common++;
  lines.push(
    ...Object.keys(sides).map((name, i) => `${name} = ${excerpt(texts[i] ?? "", common)}`),
  );
  return [what, ...lines].join("\n  ");
}

function literal(value: PolicyValue | null): string {
  if (value instanceof Uint8Array) return `x'${Buffer.from(value).toString("hex")}'`;
  return typeof value === "string" ? `'${value}'` : String(value);
}

function excerpt(text: string, around: number): string {
  if (text.length <= maxCharacters) return text;
  const from = Math.max(0, around - maxCharacters / 2);
  const to = from + maxCharacters;
  return `${from > 0 ? "…" : ""}${text.slice(from, to)}${to < text.length ? "…" : ""} (${text.length} characters)`;
}

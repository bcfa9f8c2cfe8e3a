/** The console's History panel: the recent transactions that changed a row or table, as reported by the members that wrote them. */
import { type Value, valuesEqual } from "../../../core/crdt/value.ts";
import type {
  HistoryAnswer,
  HistoryChange,
  HistoryTransaction,
} from "../../../runtime/client/wire/history.ts";
import { type Child, h, replace, setText } from "../../ui/dom.ts";
import { ago, count, localTime } from "../format.ts";
import { badge, button, code, failure, notice } from "../widgets.ts";
import { extentText, omissions, revertCommand, statementText, valueText } from "./words.ts";

/** @param before the id of the oldest transaction that is shown */
export type ReadHistory = (before?: string) => Promise<HistoryAnswer>;

/** Longer values and lists are collapsed. */
const shownCharacters = 300;
const shownStatements = 3;

const tones = { insert: "good", update: "plain", replace: "warn", delete: "bad" } as const;

export function historyPanel(read: ReadHistory, subject: "row" | "table"): HTMLElement {
  const reach = h("p", { class: "hint reach" });
  const warnings = h("div", { class: "problems" });
  const entries = h("ol", { class: "stack" });
  const end = h("div", { class: "stack" });
  const warned = new Set<string>();
  const load = async (before?: string): Promise<void> => {
    replace(end, h("p", { class: "hint" }, "Asking the members…"));
    try {
      const answer = await read(before);
      // A member that missed one page has left a hole in the list, even if it answers for the next.
      for (const line of omissions(answer)) warned.add(line);
      replace(warnings, ...Array.from(warned, (line) => notice("warn", line)));
      entries.append(...answer.transactions.map((one) => entry(one, subject)));
      const oldest = answer.transactions.at(-1)?.id;
      const nothing = entries.childElementCount === 0 ? " It has no change since then." : "";
      setText(reach, `The history reaches back to ${timeText(answer.reaches_back_to)}.${nothing}`);
      replace(end, answer.more && button("Show older changes", () => void load(oldest)));
    } catch (error) {
      replace(
        end,
        failure(error),
        button("Try again", () => void load(before)),
      );
    }
  };
  void load();
  const title = subject === "row" && h("h3", {}, "History");
  return h(
    "section",
    { class: "history", "aria-label": "History" },
    title,
    reach,
    warnings,
    entries,
    end,
  );
}

function timeText(time: string): string {
  return `${localTime(time)} (${ago(Date.parse(time))})`;
}

function entry(transaction: HistoryTransaction, subject: "row" | "table"): HTMLElement {
  const { time, node, token, changes } = transaction;
  const command = revertCommand(transaction);
  const values = changes.map((change) => changeView(change, subject));
  return h(
    "li",
    { class: "card" },
    h(
      "div",
      {},
      h("time", { datetime: time }, timeText(time)),
      h(
        "p",
        { class: "hint" },
        `on ${node}, ${token === null ? "without a token" : `with the token ${token}`}`,
      ),
    ),
    ...(subject === "table" && values.length > 1
      ? [folded(`Values of ${count(values.length, "row")}`, ...values)]
      : values),
    subject === "row" && values.length === 0 && h("p", {}, "It may have changed this row."),
    ...statementsView(transaction),
    h(
      "p",
      { class: "hint" },
      `The transaction ${extentText(transaction)}. `,
      command === null
        ? "Not all of that was recorded, so it cannot be reverted."
        : "To revert it:",
    ),
    command !== null && h("p", { class: "command" }, code(command)),
  );
}

function statementsView({ statements }: HistoryTransaction): Child[] {
  if (statements === null)
    return [h("p", { class: "hint" }, "Your token may not see the statements.")];
  const texts = statements.map((statement) => h("pre", {}, statementText(statement)));
  return texts.length > shownStatements
    ? [folded(count(texts.length, "statement"), ...texts)]
    : texts;
}

function changeView(change: HistoryChange, subject: "row" | "table"): HTMLElement {
  const { type, key, old, new: now } = change;
  const keyText = Object.entries(key).map(([name, value]) => `${name} = ${valueText(value)}`);
  const values = Object.keys({ ...old, ...now }).flatMap((name) => {
    return [h("dt", {}, name), h("dd", {}, ...stepView(old?.[name], now?.[name]))];
  });
  return h(
    "div",
    { class: "change" },
    h("p", {}, badge(type, tones[type]), subject === "table" && ` ${keyText.join(", ")}`),
    h("dl", { class: "facts" }, ...values),
    change.truncated === true && h("p", { class: "hint" }, "Long values are cut."),
  );
}

/** An insert has no old value, and a delete no new one. */
function stepView(old: Value | undefined, now: Value | undefined): Child[] {
  if (old === undefined || now === undefined) return [valueView("del", old), valueView("ins", now)];
  if (valuesEqual(old, now))
    return [valueView("ins", now), h("span", { class: "hint" }, " as before")];
  return [valueView("del", old), " → ", valueView("ins", now)];
}

function valueView(tag: "del" | "ins", value: Value | undefined): HTMLElement | null {
  if (value === undefined) return null;
  const text = valueText(value);
  if (text.length <= shownCharacters) return h(tag, {}, text);
  return h(tag, {}, folded(`${text.slice(0, 60)}…`, text));
}

function folded(summary: string, ...children: readonly Child[]): HTMLElement {
  return h("details", {}, h("summary", {}, summary), ...children);
}

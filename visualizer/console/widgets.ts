/** The widgets that all pages of the console are made of. Text always goes into text nodes, never into markup. */
import { PatinaError } from "../../runtime/client/client.ts";
import { type Child, h, icon, type Props } from "../ui/dom.ts";
import { icons } from "../ui/icons.ts";

const paths = {
  ...icons,
  table: "M3 4h14v12H3zM3 8h14M8 8v8",
  sql: "M3 4h14v12H3zM6 8l2.500 2L6 12M10.500 12.500H14",
  cluster:
    "M10 3a2 2 0 1 0 0 4 2 2 0 0 0 0-4zM4.500 12.500a2 2 0 1 0 0 4 2 2 0 0 0 0-4zM15.500 12.500a2 2 0 1 0 0 4 2 2 0 0 0 0-4zM9 7l-3.500 5.700M11 7l3.500 5.700M6.500 14.500h7",
  services: "M2 10h4l2-5 4 10 2-5h4",
  search: "M9 3.500a5.500 5.500 0 1 0 0 11 5.500 5.500 0 0 0 0-11zM13 13l4 4",
  filter: "M3 5h14M6 10h8M8.500 15h3",
  plus: "M10 4v12M4 10h12",
  key: "M6.500 10a3.500 3.500 0 1 0 0 7 3.500 3.500 0 0 0 0-7zM9 11l8-8M14 6l2.500 2.500",
  expand: "M12 4h4v4M8 16H4v-4M16 4l-4.500 4.500M4 16l4.500-4.500",
  first: "M5 5v10M14 5l-5 5 5 5",
  previous: "M12.500 5l-5 5 5 5",
  next: "M7.500 5l5 5-5 5",
  last: "M15 5v10M6 5l5 5-5 5",
  up: "M10 16V4M5.500 8.500L10 4l4.500 4.500",
  down: "M10 4v12M5.500 11.500L10 16l4.500-4.500",
  check: "M4 10.500l4 4 8-9",
  link: "M4 10h12M11.500 5.500L16 10l-4.500 4.500",
  leave: "M8 4H4v12h4M8 10h9M14 7l3 3-3 3",
};

type Sign = keyof typeof paths;
export type Tone = "good" | "warn" | "bad" | "plain";

export function symbol(name: Sign): SVGSVGElement {
  return icon(paths[name]);
}

export function button(
  text: string,
  onclick: () => void,
  props: Props = {},
  sign?: Sign,
): HTMLButtonElement {
  const label = h("span", {}, text);
  return h(
    "button",
    { type: "button", class: "button", onclick, ...props },
    sign && symbol(sign),
    label,
  );
}

export function iconButton(
  sign: Sign,
  label: string,
  onclick: () => void,
  props: Props = {},
): HTMLButtonElement {
  const all = { type: "button", class: "icon-button", title: label, "aria-label": label, onclick };
  return h("button", { ...all, ...props }, symbol(sign));
}

export function badge(text: string, tone: Tone = "plain"): HTMLElement {
  return h("span", { class: `badge ${tone}` }, text);
}

export function notice(tone: Tone, ...children: readonly Child[]): HTMLElement {
  const sign = symbol(tone === "good" ? "check" : "violation");
  return h("div", { class: `notice ${tone}` }, sign, h("div", {}, ...children));
}

export function empty(title: string, ...text: readonly Child[]): HTMLElement {
  return h("div", { class: "empty" }, h("h2", {}, title), h("p", {}, ...text));
}

export function bullets(lines: readonly string[]): HTMLElement | null {
  return lines.length === 0 ? null : h("ul", {}, ...lines.map((line) => h("li", {}, line)));
}

export function code(text: string): HTMLElement {
  return h("code", {}, text);
}

export function messageOf(error: unknown): string {
  if (!(error instanceof PatinaError))
    return error instanceof Error ? error.message : String(error);
  if (error.mayHaveRun)
    return "The node's answer was lost, so the write may have been committed. Check before you repeat it.";
  if (error.code === "unreachable") return "The node cannot be reached.";
  return error.hint === null ? error.message : `${error.message} (${error.hint})`;
}

export function failure(error: unknown): HTMLElement {
  const box = notice("bad", messageOf(error));
  box.role = "alert";
  return box;
}

export function card(title: string, ...children: readonly Child[]): HTMLElement {
  return h("section", { class: "card" }, h("h2", {}, title), ...children);
}

/** A small table. A heading that starts with "#" is that of a column of numbers. */
export function plainTable(
  label: string,
  headings: readonly string[],
  rows: readonly (readonly Child[])[],
): HTMLElement {
  const align = (i: number): Props => ({
    class: headings[i]?.startsWith("#") === true && "number",
  });
  const head = headings.map((text, i) =>
    h("th", { scope: "col", ...align(i) }, text.replace("#", "")),
  );
  const body = rows.map((cells) => h("tr", {}, ...cells.map((cell, i) => h("td", align(i), cell))));
  return h(
    "div",
    { class: "plain-table", tabindex: 0, role: "group", "aria-label": label },
    h("table", {}, h("thead", {}, h("tr", {}, ...head)), h("tbody", {}, ...body)),
  );
}

/**
 * Makes the children of `target` equal to these, and keeps the nodes that are there, and with them focus, selection
 * and scroll position. Listeners are not copied, so use it for text and links.
 */
export function patch(target: Node, ...children: readonly Child[]): void {
  const wanted = [...h("div", {}, ...children).childNodes];
  for (const [i, fresh] of wanted.entries()) {
    const old = target.childNodes[i];
    if (old === undefined) target.appendChild(fresh);
    else if (old instanceof Element && fresh instanceof Element && old.tagName === fresh.tagName) {
      for (const name of old.getAttributeNames())
        if (!fresh.hasAttribute(name) && name !== "open") old.removeAttribute(name);
      for (const { name, value } of fresh.attributes)
        if (old.getAttribute(name) !== value) old.setAttribute(name, value);
      patch(old, ...fresh.childNodes);
    } else if (!old.isEqualNode(fresh)) old.replaceWith(fresh);
  }
  while (target.childNodes.length > wanted.length) target.lastChild?.remove();
}

/** Opens a modal dialog, which removes itself when it is closed. Its × fires `cancel` first, as Escape does. */
export function openDialog(
  kind: "drawer" | "prompt",
  title: string,
  ...children: readonly Child[]
): HTMLDialogElement {
  const dialog = h("dialog", { class: kind, "aria-label": title, onclose: () => dialog.remove() });
  const close = iconButton("close", "Close", () => void dismiss(dialog));
  dialog.append(
    h("header", {}, h("h2", {}, title), close),
    ...h("div", {}, ...children).childNodes,
  );
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

/** Closes all dialogs as Escape would, the topmost first. @returns false if one stays open to ask about unsaved changes */
export function dismissDialogs(): boolean {
  const open = [...document.querySelectorAll<HTMLDialogElement>("dialog[open]")];
  return open.reverse().every(dismiss);
}

function dismiss(dialog: HTMLDialogElement): boolean {
  if (dialog.dispatchEvent(new Event("cancel", { cancelable: true }))) dialog.close();
  return !dialog.open;
}

/** Asks before something that is hard to undo. @param word must be typed first. */
export function confirmed(
  question: string,
  detail: readonly Child[],
  verb: string,
  { word = "", look = "danger" } = {},
): Promise<boolean> {
  const agree = button(verb, () => {}, {
    // The second half of a double click was meant for the button that asked.
    onclick: ({ detail: clicks }: MouseEvent) => clicks < 2 && dialog.close("yes"),
    class: `button ${look}`,
    disabled: word !== "",
  });
  const typed = h("input", { autocapitalize: "off", spellcheck: "false", autofocus: true });
  typed.addEventListener(
    "input",
    () => (agree.disabled = typed.value.trim().toLowerCase() !== word),
  );
  const dialog = openDialog(
    "prompt",
    question,
    h("div", { class: "dialog-body" }, ...detail),
    // Within the body, its focus would scroll the first lines out of sight.
    word !== "" && h("label", { class: "dialog-word" }, `Type "${word}" to go on`, typed),
    h(
      "footer",
      {},
      button("Cancel", () => dialog.close(), { autofocus: true }),
      agree,
    ),
  );
  return new Promise((resolve) =>
    dialog.addEventListener("close", () => resolve(dialog.returnValue === "yes")),
  );
}

export const toasts = h("div", { class: "toasts", role: "status" });

export const toastMs = { toNotice: 2500, toRead: 10_000 };

export function toast(
  text: string,
  tone: Tone = "good",
  ms = tone === "good" ? toastMs.toNotice : toastMs.toRead,
): void {
  const box = notice(tone, text);
  toasts.replaceChildren(box);
  setTimeout(() => box.remove(), ms);
}

export function download(name: string, parts: readonly BlobPart[], type: string): void {
  const href = URL.createObjectURL(new Blob([...parts], { type }));
  h("a", { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

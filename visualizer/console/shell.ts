/** The frame around the console's pages: navigation, the state of the connection, and the request for a token. */
import { h, replace } from "../ui/dom.ts";
import { ThemeSwitch } from "../ui/theme.ts";
import { ClusterPage, toneOf } from "./cluster/page.ts";
import { discardAll } from "./memory.ts";
import { currentRoute, linkTo, type Page } from "./route.ts";
import { ServicesPage } from "./services-page.ts";
import { type NodeState, Session } from "./session.ts";
import { SqlPage } from "./sql/page.ts";
import { TablesPage } from "./tables/page.ts";
import {
  badge,
  button,
  code,
  empty,
  iconButton,
  notice,
  patch,
  symbol,
  toasts,
} from "./widgets.ts";

const pages = [
  { id: "tables", title: "Tables", sign: "table", Page: TablesPage },
  { id: "sql", title: "SQL", sign: "sql", Page: SqlPage },
  { id: "cluster", title: "Cluster", sign: "cluster", Page: ClusterPage },
  { id: "services", title: "Services", sign: "services", Page: ServicesPage },
] as const;

export class Shell {
  readonly root: HTMLElement;
  readonly #nav = h("nav", { "aria-label": "Pages" });
  readonly #node = h("span", { class: "node-name" });
  readonly #banner = h("div", { class: "banner", role: "alert" });
  readonly #main = h("main", { tabindex: -1 });
  readonly #signOut = iconButton("leave", "Forget the token", () => this.#forget());
  readonly #opened = new Map<string, Page>();
  #session = new Session(() => this.update());
  #shown: Page | null = null;

  constructor() {
    const theme = new ThemeSwitch(() => {});
    const toggle = (): void => theme.set(theme.palette.dark ? "light" : "dark");
    this.#signOut.hidden = true;
    this.root = h(
      "div",
      { class: "console" },
      button("Skip to the content", () => this.#main.focus(), { class: "skip" }),
      h(
        "header",
        { class: "top" },
        h("a", { class: "brand", href: linkTo("tables") }, "Patina"),
        this.#nav,
        this.#node,
        iconButton("theme", "Light or dark", toggle),
        this.#signOut,
      ),
      this.#banner,
      this.#main,
      toasts,
    );
  }

  update(): void {
    const session = this.#session;
    const { node, trouble, isLocked } = session;
    const stale = node === null ? "" : " What is shown may be out of date.";
    const isTroubled = trouble !== null && !isLocked;
    patch(this.#banner, isTroubled && notice("bad", `${trouble}${stale} Trying again…`));
    this.root.classList.toggle("offline", trouble !== null);
    this.#signOut.hidden = !session.hasToken || isLocked;
    if (isLocked) return this.#askForToken();
    if (node === null) return replace(this.#main, empty("Connecting…"));
    const route = currentRoute();
    const { id, title, Page } = pages.find(({ id }) => id === route.page) ?? pages[0];
    this.#drawTop(node, id);
    document.title = [route.name, title, node.status.name, "Patina"].filter(Boolean).join(" · ");
    const page = this.#opened.get(id) ?? new Page(session);
    this.#opened.set(id, page);
    if (page !== this.#shown) {
      this.#shown?.leave();
      this.#shown = page;
      replace(this.#main, page.root);
    }
    page.update(route);
  }

  #drawTop(node: NodeState, current: string): void {
    const { problems } = node.status;
    const links = pages
      .filter(({ id }) => id !== "services" || Boolean(node.status.catalog))
      .map(({ id, title, sign }) =>
        h(
          "a",
          { href: linkTo(id), "aria-current": id === current && "page" },
          symbol(sign),
          title,
          id === "cluster" &&
            problems[0] !== undefined &&
            badge(String(problems.length), toneOf(problems[0])),
        ),
      );
    const trace = node.token.reads_all && h("a", { href: "trace" }, symbol("delivery"), "Trace");
    patch(this.#nav, ...links, trace);
    const { name } = node.token;
    patch(
      this.#node,
      node.status.name,
      name !== null && h("span", { class: "hint" }, ` as ${name}`),
    );
  }

  #forget(): void {
    // Shorten the address too, since it may reveal the name of a table and what was searched for in it.
    history.replaceState(null, "", linkTo(currentRoute().page));
    this.#connect("");
  }

  #connect(token: string): void {
    this.#reset();
    this.#session.close();
    this.#session = new Session(() => this.update(), token);
    this.update();
  }

  /** Removes all that was read or typed with the last token. */
  #reset(): void {
    this.#shown?.leave();
    this.#shown = null;
    this.#opened.clear();
    for (const dialog of document.querySelectorAll("dialog")) dialog.close();
    replace(this.#nav);
    replace(this.#node);
    replace(toasts);
    document.title = "Patina";
    discardAll();
  }

  #askForToken(): void {
    this.#reset();
    const input = h("input", {
      type: "password",
      required: true,
      pattern: "\\s*[!-~]+\\s*",
      placeholder: "patina_…",
      autocomplete: "current-password",
    });
    const onsubmit = (event: Event): void => {
      event.preventDefault();
      this.#connect(input.value.trim());
    };
    const form = h(
      "form",
      { class: "card sign-in", onsubmit },
      h("h1", {}, "This node needs a token"),
      this.#session.hasToken &&
        notice("bad", "The node does not know this token. It may have been revoked."),
      h("label", {}, "Token", input),
      h("button", { class: "button primary" }, "Connect"),
      h(
        "p",
        { class: "hint" },
        code("patina token create"),
        " makes one. The console has its rights, and keeps it until this tab is closed.",
      ),
    );
    replace(this.#main, form);
    input.focus();
  }
}

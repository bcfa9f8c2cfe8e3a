/** The console's Tables page: a list of the tables that the token may read, beside the open table. */
import { h, replace } from "../../ui/dom.ts";
import { linkTo, type Page, type Route } from "../route.ts";
import type { Session, Table } from "../session.ts";
import { badge, code, empty, patch, symbol } from "../widgets.ts";
import { TableView } from "./table-view.ts";
import { tableGroups } from "./groups.ts";

export class TablesPage implements Page {
  readonly root: HTMLElement;
  readonly #session: Session;
  readonly #find = h("input", {
    type: "search",
    placeholder: "Find a table",
    "aria-label": "Find a table",
  });
  readonly #links = h("div", {});
  readonly #catalogLinks = h("div", {});
  readonly #catalog = h(
    "details",
    {},
    h("summary", { class: "kicker" }, "Service catalog"),
    this.#catalogLinks,
  );
  #needsCatalog = false;
  /** Takes the place of the list on a narrow screen. */
  readonly #picker = h("select", { "aria-label": "Table" });
  readonly #content = h("div", { class: "table-content" });
  #view: TableView | null = null;
  /** What the view was built for. It is built again when the table's columns or the rights to it change. */
  #shape = "";
  #name: string | null = null;

  constructor(session: Session) {
    this.#session = session;
    this.#find.addEventListener("input", () => this.#drawList());
    this.#picker.addEventListener("change", () =>
      location.assign(linkTo("tables", this.#picker.value)),
    );
    const search = h("div", { class: "search" }, symbol("search"), this.#find);
    this.root = h(
      "div",
      { class: "tables-page" },
      h(
        "aside",
        {},
        search,
        h("nav", { "aria-label": "Tables" }, this.#links, this.#catalog),
        this.#picker,
      ),
      this.#content,
    );
  }

  update({ name, fields }: Route): void {
    const groups = tableGroups(this.#session);
    const tables = [...groups.tables, ...groups.views, ...groups.catalog];
    // If the only tables are the service catalog's, open none, so that the page invites the user to create one.
    const isNew = groups.catalog.length === tables.length && this.#session.node?.token.reads_all;
    const last =
      tables.find((table) => table.name === this.#name) ?? (isNew ? undefined : tables[0]);
    const table = name === null ? last : tables.find((one) => one.name === name);
    this.#name = table?.name ?? null;
    this.#drawList();
    const options = tables.map(({ name: value }) => h("option", { value }, value));
    patch(this.#picker, ...options);
    this.#picker.value = this.#name ?? "";
    const shape = JSON.stringify(table === undefined ? [name] : { ...table, aside: 0 });
    if (shape !== this.#shape) {
      this.leave();
      this.#shape = shape;
      this.#view = table === undefined ? null : new TableView(this.#session, table, fields);
      replace(this.#content, this.#view?.root ?? this.#nothing(name));
    }
    if (table !== undefined) this.#view?.update(table, fields);
  }

  leave(): void {
    this.#view?.close();
    this.#shape = "";
  }

  #drawList(): void {
    const wanted = this.#find.value.trim().toLowerCase();
    const link = ({ name, kind, aside }: Table): HTMLElement =>
      h(
        "a",
        {
          href: linkTo("tables", name),
          title: name,
          "aria-current": name === this.#name && "page",
        },
        symbol(kind === "view" ? "eye" : "table"),
        h("span", {}, name),
        aside > 0 && badge(`${aside} aside`, "warn"),
      );
    const linksOf = (tables: readonly Table[]): HTMLElement[] =>
      tables.filter(({ name }) => name.toLowerCase().includes(wanted)).map(link);
    const titled = (title: string, links: HTMLElement[]): HTMLElement[] =>
      links.length === 0 ? [] : [h("h2", { class: "kicker" }, title), ...links];
    const { tables, views, catalog } = tableGroups(this.#session);
    patch(this.#links, ...titled("Tables", linksOf(tables)), ...titled("Views", linksOf(views)));
    patch(this.#catalogLinks, ...linksOf(catalog));
    this.#catalog.hidden = this.#catalogLinks.childElementCount === 0;
    // The catalog's section opens or closes only when this changes, and otherwise stays as the user has left it.
    const needsCatalog = wanted !== "" || catalog.some(({ name }) => name === this.#name);
    if (needsCatalog !== this.#needsCatalog) this.#catalog.open = needsCatalog;
    this.#needsCatalog = needsCatalog;
  }

  #nothing(name: string | null): HTMLElement {
    if (name !== null)
      return empty(`No such table: ${name}`, "It does not exist, or the token may not read it.");
    if (this.#session.node?.token.reads_all !== true)
      return empty("No tables", "The token may not read any table.");
    return empty(
      "No tables of your own yet",
      "Load a file with ",
      code("patina import FILE --create"),
      ", or run ",
      code("CREATE TABLE"),
      " under ",
      h("a", { href: linkTo("sql") }, "SQL"),
      ".",
    );
  }
}

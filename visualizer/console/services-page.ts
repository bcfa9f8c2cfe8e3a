/** The console's Services page: the service catalog's instances by health and region, kept current from `catalog_health`. */
import { unlessThrown } from "../../core/base/unless-thrown.ts";
import { consoleMark } from "../../runtime/client/wire/plan-lines.ts";
import { type Child, h } from "../ui/dom.ts";
import { follow, type Rows, type Statement } from "./follow.ts";
import { count, list } from "./format.ts";
import { linkTo, type Page, type Route } from "./route.ts";
import { adviceFor, reasonText } from "./service-advice.ts";
import type { Session } from "./session.ts";
import { badge, card, code, empty, failure, notice, patch, plainTable } from "./widgets.ts";

const tones = { critical: "bad", warning: "warn", passing: "good" } as const;
type State = keyof typeof tones;
const states = Object.keys(tones) as State[];

type Tally = readonly [service: string, region: string, state: State, instances: number];
type Instance = readonly [
  service: string,
  id: string,
  state: State,
  node: string,
  region: string,
  address: string,
  port: number,
  tags: string,
  reason: string,
];

const maxInstances = 500;
const talliesSql = `${consoleMark} SELECT service, ifnull(region, ''), state, count(*) FROM catalog_health GROUP BY 1, 2, 3 ORDER BY 1`;
const instancesSql = `${consoleMark} SELECT service, id, state, node, ifnull(region, ''), ifnull(address, ''), port, tags, reason
  FROM catalog_health WHERE ?1 IS NULL OR service = ?1
  ORDER BY state = 'passing', state, service, region, node, id LIMIT ${maxInstances + 1}`;

export class ServicesPage implements Page {
  readonly root: HTMLElement;
  readonly #session: Session;
  readonly #overview = h("div", { class: "stack" });
  readonly #instances = h("div", { class: "stack instances" });
  #reading: AbortController | null = null;
  #service: string | null = null;

  constructor(session: Session) {
    this.#session = session;
    this.root = h(
      "div",
      { class: "sheet" },
      h("header", {}, h("h1", {}, "Services")),
      this.#overview,
      this.#instances,
    );
  }

  update({ name }: Route): void {
    const { node } = this.#session;
    if (!node?.status.catalog || !node.tables.some((table) => table.name === "catalog_health")) {
      this.leave();
      const why = node?.status.catalog
        ? empty(
            "The token may not read the catalog",
            "It needs to read catalog_nodes, catalog_instances, catalog_checks and catalog_members.",
          )
        : empty(
            "The catalog is off",
            "Add ",
            code("[catalog]"),
            " to the configuration of every node.",
          );
      patch(this.#overview, why);
      return patch(this.#instances);
    }
    if (this.#reading !== null && name === this.#service) return;
    this.leave();
    const { signal } = (this.#reading = new AbortController());
    this.#service = name;
    const show = (target: HTMLElement, statement: Statement, draw: (rows: Rows) => Child[]): void =>
      void follow(this.#session.client, statement, {
        signal,
        rows: (rows) => patch(target, ...draw(rows)),
        failed: (error) => patch(target, failure(error)),
      });
    show(this.#overview, [talliesSql, []], (rows) => overview(rows as readonly Tally[], name));
    show(this.#instances, [instancesSql, [name]], (rows) =>
      instances(rows as readonly Instance[], name),
    );
  }

  leave(): void {
    this.#reading?.abort();
    this.#reading = null;
  }
}

function sum(tallies: readonly Tally[], state?: State): number {
  return tallies.reduce(
    (total, tally) => total + (state === undefined || tally[2] === state ? tally[3] : 0),
    0,
  );
}

function health(tallies: readonly Tally[]): HTMLElement {
  const present = states.filter((state) => sum(tallies, state) > 0);
  const badges = present.map((state) =>
    badge(`${count(sum(tallies, state))} ${state}`, tones[state]),
  );
  return h("span", { class: "badges hint" }, ...badges, badges.length === 0 && "–");
}

function overview(tallies: readonly Tally[], chosen: string | null): Child[] {
  if (tallies.length === 0)
    return [
      empty(
        "No services yet",
        "Register one with ",
        code("patina services register --name web --port 8080"),
        ".",
      ),
    ];
  const share = (own: readonly Tally[]): number => sum(own, "passing") / sum(own);
  const services = [...Map.groupBy(tallies, ([service]) => service)].sort(
    ([, a], [, b]) => share(a) - share(b),
  );
  const regions = [...new Set(tallies.map(([, region]) => region))].sort();
  const dead = services
    .filter(([, own]) => sum(own, "critical") === sum(own))
    .map(([name]) => name);
  const unwell = sum(tallies) - sum(tallies, "passing");
  const rows = services.map(([name, own]) => [
    h("a", { href: linkTo("services", name), "aria-current": name === chosen && "true" }, name),
    health(own),
    ...(regions.length > 1
      ? regions.map((region) => health(own.filter((tally) => tally[1] === region)))
      : []),
  ]);
  const byRegion =
    regions.length > 1
      ? regions.map((region) => (region === "" ? "No region" : `In ${region}`))
      : [];
  const all = count(sum(tallies), "instance");
  return [
    dead.length > 0 &&
      notice(
        "bad",
        h("strong", {}, `${list(dead)} ${dead.length === 1 ? "has" : "have"} no healthy instance.`),
        h("p", {}, "Each instance below says why, and what to do."),
      ),
    unwell > 0
      ? notice(
          "warn",
          h("strong", {}, `${count(unwell)} of ${all} ${unwell === 1 ? "is" : "are"} not passing.`),
        )
      : notice(
          "good",
          h(
            "strong",
            {},
            `Every instance is passing: ${all} of ${count(services.length, "service")}.`,
          ),
        ),
    card("By region", plainTable("Services", ["Service", "All regions", ...byRegion], rows)),
  ];
}

function instances(found: readonly Instance[], chosen: string | null): Child[] {
  if (found.length === 0 && chosen === null) return [];
  const rows = found
    .slice(0, maxInstances)
    .map(([service, id, state, node, region, address, port, tags, reason]) => [
      h(
        "span",
        {},
        h("strong", {}, service),
        id !== service && h("span", { class: "hint" }, ` ${id}`),
      ),
      badge(state, tones[state]),
      node,
      region || "–",
      code(`${address.includes(":") ? `[${address}]` : address}${port === 0 ? "" : `:${port}`}`),
      h("span", { class: "badges" }, ...tagsOf(tags).map((tag) => badge(tag))),
      reason !== "" &&
        h(
          "div",
          {},
          h("span", { class: "reason" }, reasonText(reason)),
          h("span", { class: "reason hint" }, adviceFor({ id, node, reason })),
        ),
    ]);
  return [
    card(
      chosen === null ? "Instances" : `Instances of ${chosen}`,
      plainTable(
        "Instances",
        ["Instance", "State", "Node", "Region", "Address", "Tags", "Reason"],
        rows,
      ),
      found.length > maxInstances &&
        h("p", { class: "hint" }, `The first ${maxInstances}, the unhealthy ones first.`),
      chosen !== null && h("p", {}, h("a", { href: linkTo("services") }, "Show all services")),
    ),
  ];
}

function tagsOf(json: string): string[] {
  // Parsing may fail, since SQLite accepts JSON5 too.
  return unlessThrown(() => (JSON.parse(json) as unknown[]).map(String), [json]);
}

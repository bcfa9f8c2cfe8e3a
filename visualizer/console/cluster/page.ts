/** The console's Cluster page: problems first, then the figures, members, schema and subscriptions as this node sees them. */
import { type Child, h, icon } from "../../ui/dom.ts";
import { ago, bytes, count, duration } from "../format.ts";
import { linkTo, type Page } from "../route.ts";
import { keptSamples, type NodeState, type Sample, type Session } from "../session.ts";
import { reviewLink } from "../tables/selection.ts";
import { badge, card, code, notice, patch, plainTable, type Tone } from "../widgets.ts";
import { nodePrefixOf } from "../../../core/node/region.ts";
import type { Member, Problem } from "../../../runtime/client/client.ts";
import { type MemberStanding, standingOf, whySilent } from "./silence.ts";

const tones: Readonly<Record<MemberStanding, Tone>> = {
  down: "bad",
  silent: "warn",
  suspect: "warn",
  stopped: "plain",
  alive: "good",
};
const worstFirst = Object.keys(tones);
const maxSubscriptions = 20;

export class ClusterPage implements Page {
  readonly root = h("div", { class: "sheet" });
  readonly #session: Session;

  constructor(session: Session) {
    this.#session = session;
  }

  update(): void {
    const { node, samples, trouble } = this.#session;
    if (node === null) return;
    const problems = node.status.problems.map((problem) => problemNotice(problem, node));
    const { name, members } = node.status;
    const alive =
      members.alive === 1
        ? `${name} is running, as the only member`
        : `All ${members.alive} members are alive`;
    const fine =
      node.status.problems.length === 0 &&
      trouble === null &&
      notice("good", h("strong", {}, `${alive}, and ${name} sees nothing wrong.`));
    patch(
      this.root,
      h("header", {}, h("h1", {}, "Cluster"), h("span", { class: "hint" }, `as ${name} sees it`)),
      h("div", { class: "problems" }, fine, ...problems),
      figures(node, samples),
      card("Members", memberTable(node, samples)),
      h(
        "div",
        { class: "pair" },
        card("Schema", schemaTable(node)),
        card("This node", facts(node)),
      ),
      card("Subscriptions", subscriptionTable(node)),
    );
  }

  leave(): void {}
}

export function toneOf({ severity }: Problem): "bad" | "warn" {
  return severity === "error" ? "bad" : "warn";
}

/** The pages on which a problem can be looked into. */
function linksFor({ code: kind }: Problem, { status, tables }: NodeState): HTMLElement[] {
  if (kind === "conflicts")
    return tables
      .filter(({ aside }) => aside > 0)
      .map((table) => h("a", { href: reviewLink(table) }, `Review ${table.name}`));
  const isOfServices = /^(?:checks_critical|member_(?:down|stopped|silent))$/.test(kind);
  return isOfServices && status.catalog
    ? [h("a", { href: linkTo("services") }, "Show the services")]
    : [];
}

function problemNotice(problem: Problem, node: NodeState): HTMLElement {
  const sentence = (text: string): string => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
  return notice(
    toneOf(problem),
    h("strong", {}, sentence(problem.message)),
    h("p", {}, `${sentence(problem.remedy)} `, code(problem.code)),
    h("p", { class: "links" }, ...linksFor(problem, node)),
  );
}

/** Whether a member writes as this actor, to all tables or to those of its region. */
function isActorOf({ actor_id }: Member, actor: string): boolean {
  return nodePrefixOf(actor) === nodePrefixOf(actor_id);
}

/** Versions a second between two polls, of the actors that `counts` accepts. */
function rate(
  before: Sample | undefined,
  after: Sample | undefined,
  counts: (actor: string) => boolean = () => true,
): number | null {
  if (before === undefined || after === undefined) return null;
  let versions = 0;
  for (const [actor, head] of Object.entries(after.heads))
    if (counts(actor)) versions += Math.max(0, head - (before.heads[actor] ?? 0));
  return (versions * 1000) / (after.ms - before.ms);
}

function rateText(perSecond: number | null): string {
  return perSecond === null ? "–" : count(Number(perSecond.toFixed(perSecond < 10 ? 1 : 0)));
}

function figures({ status, members }: NodeState, samples: readonly Sample[]): HTMLElement {
  const figure = (label: string, value: string, detail: Child): HTMLElement =>
    h(
      "div",
      { class: "card figure" },
      h("dt", {}, label),
      h("dd", {}, h("strong", {}, value), h("span", { class: "hint" }, detail)),
    );
  const rates = samples.slice(1).map((sample, i) => rate(samples[i], sample) ?? 0);
  const alive = members.filter((member) => standingOf(member) === "alive").length;
  const regions = new Set(members.map(({ region }) => region)).size;
  const backup = status.counters["backup_timestamp_seconds"];
  return h(
    "dl",
    { class: "figures" },
    figure("Members alive", `${alive} of ${members.length}`, `in ${count(regions, "region")}`),
    figure("Versions a second", rateText(rates.at(-1) ?? null), sparkline(rates)),
    figure("Lag", status.p99_lag > 0 ? duration(status.p99_lag) : "–", "99th percentile, 5 min"),
    backup
      ? figure("Last backup", ago(backup * 1000), new Date(backup * 1000).toLocaleString("sv"))
      : figure(
          "Last backup",
          "None",
          backup === undefined ? "[backup] is not configured" : "none has finished yet",
        ),
  );
}

function sparkline(rates: readonly number[]): SVGElement {
  const top = Math.max(1, ...rates);
  const step = 20 / Math.min(keptSamples, Math.max(1, rates.length - 1));
  const points = rates.map(
    (value, i) => `${(i * step).toFixed(2)} ${(19 - (18 * value) / top).toFixed(2)}`,
  );
  const svg = icon(points.length > 1 ? `M${points.join("L")}` : "M0 19H20");
  svg.setAttribute("class", "icon sparkline");
  svg.setAttribute("preserveAspectRatio", "none");
  return svg;
}

function memberTable({ status, members }: NodeState, samples: readonly Sample[]): HTMLElement {
  const sorted = members.toSorted(
    (a, b) =>
      worstFirst.indexOf(standingOf(a)) - worstFirst.indexOf(standingOf(b)) ||
      a.name.localeCompare(b.name, "en", { numeric: true }),
  );
  const rows = sorted.map((member) => {
    const isSelf = member.actor_id === status.actor_id;
    const lags = status.lag.filter(({ actor_id }) => isActorOf(member, actor_id));
    const lag = Math.max(0, ...lags.map(({ p99 }) => p99));
    const standing = standingOf(member);
    const why = whySilent(member, members);
    const isHeard = !isSelf && standing === "alive";
    return [
      h(
        "span",
        {},
        h("strong", {}, member.name),
        isSelf && h("span", { class: "hint" }, " this node"),
      ),
      h(
        "div",
        {},
        badge(standing, tones[standing]),
        why !== null && h("div", { class: "hint reason" }, why),
      ),
      member.region || "–",
      code(member.addr),
      isHeard && member.rtt_ms !== null ? duration(member.rtt_ms / 1000) : "–",
      lag > 0 ? duration(lag) : "–",
      isHeard ? count(lags.reduce((sum, one) => sum + one.versions_behind, 0)) : "–",
      rateText(rate(samples.at(-2), samples.at(-1), (actor) => isActorOf(member, actor))),
    ];
  });
  const headings = [
    "Name",
    "State",
    "Region",
    "Address",
    "#Round trip",
    "#Lag to here",
    "#Versions missing here",
    "#Versions a second",
  ];
  return plainTable("Members", headings, rows);
}

function schemaTable({ tables }: NodeState): HTMLElement {
  if (tables.length === 0) return h("p", { class: "hint" }, "No tables that the token may read.");
  const rows = tables.map((table) => [
    h("a", { href: linkTo("tables", table.name) }, table.name),
    table.aside > 0
      ? h("a", { href: reviewLink(table) }, badge(`${table.aside} aside`, "warn"))
      : table.kind,
    count(table.columns.length),
  ]);
  return plainTable("Schema", ["Name", "Kind", "#Columns"], rows);
}

function facts({ status }: NodeState): HTMLElement {
  const { db } = status;
  const all: Readonly<Record<string, Child>> = {
    Version: status.version,
    "Running for": duration(status.uptime_seconds),
    "Replicated rows": count(db.rows),
    Database: `${bytes(db.bytes)}, and ${bytes(db.wal_bytes)} of write-ahead log`,
    "Waiting to be applied": count(status.queue_size, "change"),
    "Schema hash": code(status.schema.hash),
    "State hash": code(db.state_hash),
    Actor: code(status.actor_id),
  };
  return h(
    "dl",
    { class: "facts" },
    ...Object.entries(all).flatMap(([label, value]) => [h("dt", {}, label), h("dd", {}, value)]),
  );
}

function subscriptionTable({ status, subscriptions }: NodeState): HTMLElement {
  const { subscriptions: total = 0, subscription_listeners: clients = 0 } = status.counters;
  const summary = `${count(total, "live query", "live queries")} with ${count(clients, "client")}.`;
  if (subscriptions === null)
    return h("p", { class: "hint" }, `${summary} An admin token can list them.`);
  if (subscriptions.length === 0) return h("p", { class: "hint" }, summary);
  const rows = subscriptions
    .toSorted((a, b) => b.cost - a.cost || b.listeners - a.listeners)
    .slice(0, maxSubscriptions)
    .map(({ sql, listeners, rows: size, lag, cost }) => [
      h("code", { class: "clipped", title: sql.slice(0, 2000) }, sql.slice(0, 200)),
      count(listeners),
      count(size),
      duration(lag),
      `${(cost * 100).toFixed(1)} %`,
    ]);
  const more =
    subscriptions.length > maxSubscriptions ? ` These ${maxSubscriptions} cost the most.` : "";
  return h(
    "div",
    {},
    plainTable("Subscriptions", ["Query", "#Clients", "#Rows", "#Lag", "#CPU"], rows),
    h("p", { class: "hint" }, summary + more),
  );
}

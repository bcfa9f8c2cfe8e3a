/** The inspector, the visualizer's side panel: the selection, its causes and effects, and the events around the cursor. */
import type { AppApi } from "../app/app-api.ts";
import type { Loaded } from "../app/loaded.ts";
import { buildCone, outcomesOf } from "../model/causality.ts";
import { behind, heldCount } from "../model/convergence.ts";
import { fieldsOf, titleOf, waitingText } from "../model/words/describe.ts";
import { formatCount, formatTime } from "../model/format.ts";
import { Kind } from "../model/kinds.ts";
import { stateOf, viewOf } from "../model/members.ts";
import { localAt } from "../model/module-events.ts";
import { regionNameAt } from "../model/regions.ts";
import {
  conditionText,
  type NodeStatus,
  sickLines,
  statusAt,
  statusesAt,
  statusText,
} from "../model/timeline.ts";
import { isMessage, nodeName, sideObject, type Trace } from "../model/trace.ts";
import { eventsOf } from "../model/trace-index.ts";
import { waitsAt } from "../model/waits.ts";
import { writesText } from "../../sim/measure/verdict.ts";
import type { Scene } from "../views/view.ts";
import { cellPanel } from "./cell-panel.ts";
import { type Child, h, replace } from "./dom.ts";
import { milestoneLegend } from "./milestone-legend.ts";
import { storyList } from "./story-list.ts";
import { fieldList, iconButton, linkItem, textButton } from "./widgets.ts";

const listedBefore = 6;
const listedAfter = 9;
const violationsListed = 5;
const verdictsListed = 3;
const namesListed = 5;
const notTold = "not in this trace";

export class Inspector {
  readonly root: HTMLElement;
  readonly #app: AppApi;
  readonly #selection = h("section", { class: "inspect-selection", "aria-label": "Selection" });
  readonly #events = h("ol", { class: "event-list", "aria-label": "Events around the cursor" });
  #key: readonly unknown[] = [];
  #listKey: readonly unknown[] = [];
  #now: HTMLElement | null = null;

  constructor(app: AppApi) {
    this.#app = app;
    new ResizeObserver(() => this.#reveal()).observe(this.#events);
    this.root = h(
      "aside",
      { class: "inspector", "aria-label": "Inspector" },
      this.#selection,
      h("section", { class: "inspect-events" }, h("h3", {}, "Around the cursor"), this.#events),
    );
  }

  update(scene: Scene): void {
    const { state, loaded } = scene;
    // An event's details are the same at any time; other selections are shown as of the cursor.
    const moving = state.selection?.type === "event" ? 0 : state.event;
    const key = [loaded, state.selection, moving, state.reference, state.observer, scene.palette];
    if (key.some((part, i) => part !== this.#key[i])) {
      this.#key = key;
      replace(this.#selection, ...this.#describe(scene));
    }
    const listKey = [loaded, state.event, state.selection];
    if (listKey.some((part, i) => part !== this.#listKey[i])) {
      this.#listKey = listKey;
      this.#list(scene);
    }
  }

  #describe(scene: Scene): Child[] {
    const { selection } = scene.state;
    const { trace, lanes, laneOf } = scene.loaded;
    switch (selection?.type) {
      case "event":
        return selection.event < trace.count
          ? this.#event(scene, selection.event)
          : this.#overview(scene);
      case "node":
        return (laneOf[selection.n] ?? -1) < 0 || lanes.length === 0
          ? this.#overview(scene)
          : this.#node(scene, selection.n);
      case "cell":
        return selection.row < trace.rows.count
          ? [this.#head("Cell"), ...cellPanel(scene, selection, this.#app)]
          : this.#overview(scene);
      case undefined:
        return this.#overview(scene);
    }
  }

  #head(kind: string): HTMLElement {
    return h(
      "header",
      { class: "inspect-head" },
      h("span", { class: "kicker" }, kind),
      iconButton("close", "Deselect (Esc)", () => this.#app.selectHere(null)),
    );
  }

  #link(trace: Trace, event: number, text: string): HTMLElement {
    const onclick = (): void => this.#app.selectHere({ type: "event", event });
    return linkItem(text, formatTime(trace.t[event] as number, 1), onclick);
  }

  #event(scene: Scene, event: number): Child[] {
    const { trace, index } = scene.loaded;
    const kind = trace.kind[event] as number;
    const n = trace.node[event] as number;
    const links: Child[] = [];
    const link = (text: string, to: number | undefined): void => {
      if (to === undefined || to < 0 || to >= trace.count) return;
      links.push(this.#link(trace, to, `${text}: ${titleOf(trace, to)}`));
    };
    if (isMessage(kind)) {
      if (kind === Kind.send)
        for (const end of outcomesOf(trace, event).slice(0, 4)) link("ends", end);
      else link("begins", trace.ref[event]);
    }
    link(kind === Kind.call ? "answer" : "call", index.module.otherEnd.get(event));
    link("waits until", index.waits.get(event));
    const own = n < 0 ? new Int32Array() : eventsOf(index, n);
    const place = own.indexOf(event);
    if (place >= 0) {
      link(`before on ${nodeName(trace, n)}`, own[place - 1]);
      link(`after on ${nodeName(trace, n)}`, own[place + 1]);
    }
    const cone = n < 0 ? null : buildCone(trace, event);
    return [
      this.#head(`Event ${formatCount(event + 1)} of ${formatCount(trace.count)}`),
      h("h2", {}, titleOf(trace, event)),
      fieldList(fieldsOf(trace, event, scene.loaded.rows)),
      links.length === 0 ? null : h("ul", { class: "links" }, ...links),
      cone === null
        ? null
        : h(
            "p",
            { class: "cone" },
            h("span", { class: "cone-past" }, `${formatCount(cone.pastCount)} events`),
            " can have influenced it; it can have influenced ",
            h("span", { class: "cone-future" }, `${formatCount(cone.futureCount)} events`),
            ".",
          ),
      kind === Kind.commit ? this.#commitActions(trace.ref[event] as number) : null,
    ];
  }

  #commitActions(version: number): HTMLElement {
    return h(
      "div",
      { class: "actions" },
      textButton(
        "Show its spread",
        () => this.#app.set({ write: version, view: "convergence" }),
        {},
        "share",
      ),
    );
  }

  #node(scene: Scene, n: number): Child[] {
    const { loaded, state } = scene;
    const { trace, index } = loaded;
    const own = eventsOf(index, n);
    const lag = behind(index.heldSteps, n, state.event);
    const beliefs = viewOf(trace, { known: index.known, own, observer: n }, state.event);
    const verdicts = loaded.silences.at(n, state.event);
    const against = loaded.lanes.flatMap(
      (other) => loaded.silences.at(other, state.event).get(n) ?? [],
    );
    const counts = new Map<string, number>();
    for (const about of loaded.lanes) {
      if (about === n) continue;
      const name = verdicts.has(about) ? "silent" : stateOf(trace, beliefs[about] as number);
      counts.set(name, (counts.get(name) ?? 0) + 1);
    }
    const actor = trace.actors.findLast((one) => one.node === n)?.id;
    const status = statusAt(index.timeline, n, state.t);
    const told = index.told[n] === 1;
    const head = [this.#head("Node"), h("h2", {}, nodeName(trace, n))];
    if (trace.header.module === "protocol")
      return [
        ...head,
        fieldList([
          { name: "now", value: conditionText(index.timeline, n, state.t) },
          {
            name: "state",
            value: localAt(trace, index.module, n, state.event)?.text ?? "–",
            mono: true,
          },
          { name: "events", value: formatCount(own.length) },
        ]),
      ];
    return [
      ...head,
      fieldList([
        { name: "now", value: conditionText(index.timeline, n, state.t) },
        { name: "region", value: regionNameAt(index.regions, n, state.event) || "–" },
        { name: "actor", value: actor ?? "–", mono: true },
        {
          name: "versions held",
          value: told ? formatCount(heldCount(index.heldSteps, n, state.event)) : notTold,
        },
        { name: "versions behind", value: told && status === "up" ? formatCount(lag) : "–" },
        {
          name: "versions waiting",
          value:
            told && index.held.complete
              ? waitingText(trace, waitsAt(trace, index.waits, n, state.event))
              : "–",
        },
        {
          name: "sees the others as",
          value: told
            ? [...counts].map(([name, count]) => `${count} ${name}`).join(", ") || "–"
            : notTold,
        },
        { name: "events", value: formatCount(own.length) },
      ]),
      h(
        "div",
        { class: "actions" },
        textButton(
          state.observer === n ? "Show the actual state again" : "Show its view of the cluster",
          () => this.#app.set({ observer: state.observer === n ? -1 : n }),
          {},
          "eye",
        ),
      ),
      this.#silences(trace, against),
      this.#silences(trace, [...verdicts.values()]),
    ];
  }

  #silences(trace: Trace, events: readonly number[]): Child {
    if (events.length === 0) return null;
    const listed = events.toSorted((a, b) => a - b).slice(0, verdictsListed);
    const more = events.length - listed.length;
    return h(
      "ul",
      { class: "links" },
      ...listed.map((event) => this.#link(trace, event, titleOf(trace, event))),
      more > 0 && h("li", { class: "hint" }, `and ${formatCount(more)} more`),
    );
  }

  #overview(scene: Scene): Child[] {
    const { loaded, state } = scene;
    const { trace, index, lanes } = loaded;
    const statuses = statusesAt(index.timeline, trace.nodes.length, state.t);
    const running = lanes.filter((n) => statuses[n] === "up");
    const lags = running.map((n) => behind(index.heldSteps, n, state.event));
    const most = lags.reduce((max, lag) => Math.max(max, lag), 0);
    const { header } = trace;
    const sick = sickLines(trace, index.timeline, state.t);
    const writes = loaded.outcome?.writes;
    const fields = [
      ...(header.source === "live"
        ? [
            {
              name: "reported by",
              value: loaded.told.map((n) => nodeName(trace, n)).join(", ") || "–",
            },
          ]
        : [
            { name: "scenario", value: header.scenario ?? "–" },
            { name: "seed", value: header.seed ?? "–", mono: true },
          ]),
      { name: "nodes", value: formatCount(lanes.length) },
      ...(running.length < lanes.length
        ? [{ name: "not running now", value: notRunning(trace, lanes, statuses) }]
        : []),
      ...(sick.length > 0 ? [{ name: "sick now", value: sick.join("\n") }] : []),
      ...(writes === undefined || header.module === "protocol"
        ? []
        : [{ name: "writes", value: writesText(writes) }]),
      { name: "events", value: formatCount(trace.count) },
      { name: "length", value: formatTime(loaded.end) },
    ];
    // With a single traced node, there is no way to know whether it is behind.
    if (loaded.told.length > 1 && header.module !== "protocol") {
      const name = nodeName(trace, running[lags.indexOf(most)] ?? 0);
      const value =
        most === 0 ? "nobody" : `${name}, by ${formatCount(most)} version${most === 1 ? "" : "s"}`;
      fields.push({ name: "furthest behind now", value });
    }
    if (loaded.traceHash !== null)
      fields.push({ name: "trace hash", value: loaded.traceHash, mono: true });
    const notes: Child[] = [];
    if (trace.problem !== null)
      notes.push(
        h(
          "p",
          { class: "note warn" },
          `The file is ${trace.problem.kind} at line ${formatCount(trace.problem.line)} (${trace.problem.why}). Everything before it is shown.`,
        ),
      );
    else if (!trace.ended && header.source === "sim")
      notes.push(h("p", { class: "note warn" }, "The trace has no end: its run was cut short."));
    for (const [kind, count] of trace.unknownKinds.slice(0, 3))
      notes.push(
        h(
          "p",
          { class: "note" },
          `${formatCount(count)} events of the unknown kind “${kind}” were skipped.`,
        ),
      );
    return [
      h("header", { class: "inspect-head" }, h("span", { class: "kicker" }, "Trace")),
      h("h2", {}, loaded.name),
      ...this.#verdict(loaded),
      ...notes,
      ...storyList(loaded, this.#app),
      fieldList(fields),
      milestoneLegend(scene, this.#app),
      h(
        "p",
        { class: "hint" },
        "Click a message, a mark or a node to see its details, its causes and its effects.",
      ),
    ];
  }

  /** How the run ended, with its violations, each linked to where it happened. */
  #verdict({ trace, index, outcome }: Loaded): Child[] {
    if (trace.header.source === "live" && trace.ended) {
      const { converged } = sideObject(trace, trace.ref[trace.count - 1] as number);
      const data = converged === true ? "the same data" : "different data";
      return [
        h("p", { class: "note" }, `When the recording ended, the followed nodes held ${data}.`),
      ];
    }
    const found = index.marks.filter(({ kind }) => kind === "violation");
    if (outcome === null && found.length === 0) return [];
    const listed = found
      .slice(0, violationsListed)
      .map(({ event, text }) => this.#link(trace, event, text));
    const count = `${formatCount(found.length)} violation${found.length === 1 ? "" : "s"}.`;
    const end = outcome === null ? "" : ` Verdict: ${outcome.verdict}.`;
    const hasFailed = found.length > 0 || outcome?.ok !== true;
    // Green is for a run in which every node was compared with every other.
    const tone = hasFailed ? "warn" : (outcome.apart ?? outcome.stopped) ? "" : "good";
    return [
      h(
        "p",
        { class: `note verdict ${tone}` },
        (found.length === 0 ? "No violation." : count) + end,
      ),
      listed.length === 0 ? null : h("ul", { class: "links" }, ...listed),
    ];
  }

  /** Keeps the event at the cursor, and the next one, visible even if there is little room. */
  #reveal(): void {
    const list = this.#events;
    const now = this.#now;
    if (now === null) return;
    const { offsetTop, offsetHeight } = now;
    const beyond = offsetTop - list.offsetTop + 2 * offsetHeight - list.clientHeight;
    // By whole lines: none is cut at the top.
    list.scrollTop = Math.max(0, Math.ceil(beyond / offsetHeight) * offsetHeight);
  }

  #list({ loaded, state }: Scene): void {
    const { trace } = loaded;
    const from = Math.max(0, state.event - listedBefore);
    const to = Math.min(trace.count, Math.max(state.event, 0) + listedAfter);
    const selected = state.selection?.type === "event" ? state.selection.event : -1;
    const items: HTMLElement[] = [];
    for (let event = from; event < to; event++) {
      const classes = [event > state.event ? "future" : "", event === selected ? "selected" : ""];
      items.push(
        h(
          "li",
          {
            class: classes.join(" ").trim(),
            "aria-current": event === state.event ? "time" : null,
          },
          h(
            "button",
            { type: "button", onclick: () => this.#app.selectHere({ type: "event", event }) },
            h("span", { class: "when" }, formatTime(trace.t[event] as number, 1)),
            h("span", {}, titleOf(trace, event)),
          ),
        ),
      );
    }
    this.#events.replaceChildren(...items);
    this.#now = items[state.event - from] ?? null;
    this.#reveal();
  }
}

function notRunning(
  trace: Trace,
  lanes: readonly number[],
  statuses: readonly (NodeStatus | "up")[],
): string {
  const names = lanes.flatMap((n) => {
    const status = statuses[n] ?? "up";
    return status === "up" ? [] : [`${nodeName(trace, n)} (${statusText[status]})`];
  });
  const more = names.length - namesListed;
  return names.slice(0, namesListed).join(", ") + (more > 0 ? ` and ${more} more` : "");
}

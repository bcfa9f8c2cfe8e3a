/** The top bar: the open trace, and all actions on it. */
import type { AppApi } from "../app/app-api.ts";
import type { ExportKind } from "../app/export.ts";
import { h, icon, setText } from "./dom.ts";
import { icons } from "./icons.ts";
import { Menu } from "./menu.ts";
import { iconButton, textButton } from "./widgets.ts";

const exports: readonly (readonly [ExportKind, string])[] = [
  ["column.svg", "Figure, column width (SVG)"],
  ["page.svg", "Figure, page width (SVG)"],
  ["column.png", "Figure, column width (PNG)"],
  ["page.png", "Figure, page width (PNG)"],
  ["csv", "Numbers of this view (CSV)"],
  ["scenario", "Scenario file"],
  ["perfetto", "Trace for Perfetto (JSON)"],
];

export class Topbar {
  readonly root: HTMLElement;
  readonly #title = h("span", { class: "trace-name" });
  readonly #detail = h("span", { class: "trace-detail" });
  readonly #liveText = h("span", {}, "live");
  readonly #live: HTMLButtonElement;
  readonly #needTrace: readonly HTMLButtonElement[];

  constructor(app: AppApi) {
    const fork = textButton(
      "Fork",
      () => app.showFork(),
      { title: "Rerun with an extra fault or write (K)" },
      "fork",
    );
    const exportMenu = new Menu("Export", "download", [
      { text: "Copy a link to this view", act: () => void app.copyLink(), icon: "copy" },
      ...exports.map(([kind, text]) => ({
        text,
        act: () => void app.export(kind),
        icon: "download" as const,
      })),
    ]);
    this.#live = h(
      "button",
      { type: "button", class: "live-badge", hidden: true, onclick: () => app.toggleLive() },
      icon(icons.live),
      this.#liveText,
    );
    this.#needTrace = [fork, exportMenu.button];
    this.root = h(
      "header",
      { class: "topbar" },
      h(
        "a",
        { class: "brand", href: "#", onclick: (event: Event) => goHome(event, app) },
        logo(),
        h("span", {}, "Patina"),
      ),
      h("div", { class: "trace-title" }, this.#title, this.#detail, this.#live),
      h(
        "nav",
        { class: "top-actions", "aria-label": "Actions" },
        ...(isOfNode()
          ? [
              textButton(
                "Console",
                () => location.assign("./"),
                { title: "Back to the node's console" },
                "back",
              ),
            ]
          : []),
        textButton("Open", () => app.showOpen(), { title: "Open a trace (O)" }, "open"),
        textButton("Run", () => app.showRun(), { title: "Run a scenario here (R)" }, "run"),
        fork,
        exportMenu.root,
        iconButton("story", "The story of a split (S)", () => app.startStory()),
        iconButton("theme", "Light or dark (T)", () => app.nextTheme()),
        iconButton("help", "Keys and signs (?)", () => app.showHelp()),
      ),
    );
  }

  update(app: AppApi): void {
    const { loaded, other } = app;
    for (const button of this.#needTrace) button.disabled = loaded === null;
    setText(this.#title, loaded === null ? "" : loaded.name);
    const seed = loaded?.trace.header.seed;
    const parts = [
      seed === null || seed === undefined ? "" : `seed ${seed}`,
      loaded === null ? "" : `${loaded.lanes.length} nodes`,
      other === null ? "" : `compared with ${other.name}`,
    ];
    setText(this.#detail, parts.filter((part) => part !== "").join(" · "));
    this.#live.hidden = loaded?.source.type !== "live" || loaded.trace.problem !== null;
    const { paused, trouble } = app.live;
    const state = trouble !== null ? "no connection" : paused ? "paused" : "live";
    setText(this.#liveText, state);
    this.#live.dataset["state"] = state;
    const label = paused ? "Resume the live view (G)" : "Pause the live view (G)";
    this.#live.title = trouble ?? label;
    this.#live.setAttribute("aria-label", `${state}. ${label}`);
  }
}

/** Whether a node serves this page, beside its console. */
function isOfNode(): boolean {
  return document.querySelector('meta[name="patina-live"]') !== null;
}

function goHome(event: Event, app: AppApi): void {
  event.preventDefault();
  app.showOpen();
}

/** Two overlapping circles, one copper and one green. */
function logo(): SVGSVGElement {
  const svg = icon("");
  svg.setAttribute("class", "logo");
  svg.replaceChildren();
  const circles = [
    ["7.5", "logo-copper"],
    ["12.5", "logo-green"],
  ] as const;
  for (const [cx, name] of circles) {
    const circle = document.createElementNS("http://www.w3.org/2000/svg", "circle");
    for (const [key, value] of Object.entries({ cx, cy: "10", r: "6", class: name }))
      circle.setAttribute(key, value);
    svg.append(circle);
  }
  return svg;
}

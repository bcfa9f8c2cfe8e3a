/** The visualizer's main class. Holds the state, the open trace (side `a`) and any trace compared with it (`b`), and redraws. */
import { type Mark, type MarkKind, nextMark } from "../model/marks.ts";
import type { Shift } from "../model/ingest/live-window.ts";
import { lastAt } from "../model/trace.ts";
import { Dock } from "../ui/dock.ts";
import { h, isNarrow } from "../ui/dom.ts";
import { dialogOpen } from "../ui/dialog.ts";
import { Inspector } from "../ui/inspector.ts";
import { LoadingCard } from "../ui/loading-card.ts";
import { ForkDialog } from "../ui/fork-dialog.ts";
import { HelpDialog } from "../ui/help-dialog.ts";
import { OpenDialog } from "../ui/open-dialog.ts";
import { RunDialog } from "../ui/run-dialog.ts";
import { CompareBar } from "../ui/compare-bar.ts";
import { SickBar } from "../ui/sick-bar.ts";
import { Story } from "../ui/story.ts";
import { ThemeSwitch } from "../ui/theme.ts";
import { Toast } from "../ui/toast.ts";
import { TokenDialog } from "../ui/token-dialog.ts";
import { Topbar } from "../ui/topbar.ts";
import { ViewBar } from "../ui/view-bar.ts";
import { Welcome } from "../ui/welcome.ts";
import type { Actions, Scene } from "../views/view.ts";
import type { AppApi, KeptPage } from "./app-api.ts";
import { Address } from "./address.ts";
import { parseLink } from "./deep-link.ts";
import { type ExportKind, exportView } from "./export.ts";
import { actionFor } from "./keys.ts";
import type { Loaded } from "./loaded.ts";
import { grownState, LiveControl } from "./live-control.ts";
import { freshState, hasView, nextDelivery, openingTime, wholeWindow } from "./navigation.ts";
import { advance, windowFor } from "./playback.ts";
import { hasSteps, scaleOf } from "./scale.ts";
import { type Arrival, Sources } from "./sources.ts";
import type { Source } from "./source.ts";
import {
  type AppState,
  clampWindow,
  initialState,
  type Selection,
  type Side,
  type Theme,
} from "./state.ts";
import { Store } from "./store.ts";
import { sideState, ViewPanels } from "./view-panels.ts";

/** The interval between frames during playback with reduced motion. */
const stepMs = 400;

export class App implements AppApi {
  readonly root: HTMLElement;
  readonly live = new LiveControl();
  readonly #store = new Store<AppState>(initialState);
  readonly #theme: ThemeSwitch;
  readonly #reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");
  readonly #topbar: Topbar;
  readonly #viewBar: ViewBar;
  readonly #compare: CompareBar;
  readonly #panels: ViewPanels;
  readonly #inspector: Inspector;
  readonly #dock: Dock;
  readonly #welcome: Welcome;
  readonly #loading: LoadingCard;
  readonly #story: Story;
  readonly #toast = new Toast();
  readonly #sickBar = new SickBar();
  readonly #sources: Sources;
  #a: Loaded | null = null;
  #b: Loaded | null = null;
  /**
   * The comparison trace at the time another trace was requested; it is closed when the new one
   * arrives.
   */
  #leaving: Loaded | null = null;
  /** State from a link, applied once its trace has loaded. */
  #pending: Partial<AppState> | null = null;
  #pendingOther: Partial<AppState> | null = null;
  /** The file that a link names. The link's state is for that file alone. */
  #awaited: { readonly name: string; readonly state: Partial<AppState> } | null = null;
  /** Kept, so that it remembers what was typed. */
  #runDialog: RunDialog | null = null;
  #frame = 0;
  #lastFrame = 0;
  readonly #address = new Address(this);

  constructor() {
    this.#theme = new ThemeSwitch(() => this.#invalidate());
    this.#sources = new Sources({
      onLoading: (side, share, text) => this.#loading.show(side, share, text),
      onLoaded: (side, loaded, arrival) => this.#loaded(side, loaded, arrival),
      onLink: (side, trouble) => this.#linked(side, trouble),
      onFailure: (why, side, locked) => this.#failed(why, side, locked),
    });
    this.#topbar = new Topbar(this);
    this.#viewBar = new ViewBar(this);
    this.#compare = new CompareBar(this);
    this.#panels = new ViewPanels(this);
    this.#inspector = new Inspector(this);
    this.#dock = new Dock(this);
    this.#welcome = new Welcome(this);
    this.#loading = new LoadingCard(() => this.#sources.cancel());
    this.#story = new Story(this);
    this.root = h(
      "div",
      { class: "app" },
      h("a", { class: "skip", href: "#views" }, "Skip to the view"),
      this.#topbar.root,
      this.#welcome.root,
      h(
        "div",
        { class: "work" },
        this.#viewBar.root,
        this.#compare.root,
        this.#sickBar.root,
        h("div", { class: "stage" }, this.#panels.root, this.#inspector.root),
        this.#dock.root,
      ),
      this.#loading.root,
      this.#story.root,
      this.#toast.root,
    );
    this.#store.listen(() => this.#invalidate());
    this.#reducedMotion.addEventListener("change", () => this.#invalidate());
    document.addEventListener("keydown", (event) => this.#key(event));
    window.addEventListener("hashchange", () => void this.openLink());
    if (isNarrow()) this.set({ inspector: false });
    this.#invalidate();
  }

  get state(): AppState {
    return this.#store.state;
  }
  get loaded(): Loaded | null {
    return this.#a;
  }
  get other(): Loaded | null {
    return this.#b;
  }
  get end(): number {
    return Math.max(this.#a?.end ?? 1, this.#b?.end ?? 1);
  }
  get theme(): Theme {
    return this.#theme.theme;
  }

  /** Opens what the address names; false if it names nothing. */
  async openLink(): Promise<boolean> {
    const link = await parseLink(location.search, location.hash);
    if (this.#address.isOwn(location.hash)) return this.#a !== null;
    this.#pending = link.state;
    this.#pendingOther = link.other === null ? null : link.state;
    if (link.other !== null) this.open(link.other, "b");
    if (link.source === null) {
      if (this.#a !== null) this.#applyPending();
      return false;
    }
    if (link.source.type === "file") {
      this.say(`This link refers to the file ${link.source.name}: drop it here.`);
      this.#awaited = { name: link.source.name, state: link.state };
      this.#pending = null;
      // Return true, so that a trace embedded in the page is not opened in place of the file.
      return true;
    }
    if (this.#a !== null && JSON.stringify(this.#a.source) === JSON.stringify(link.source))
      this.#applyPending();
    else this.open(link.source);
    return true;
  }

  open(source: Source, side: Side = "a", token?: string): void {
    if (side === "a") this.#leaving = this.#b;
    this.#sources.open(source, side, token ?? null);
  }

  openFile(file: File, side: Side = "a"): void {
    if (side === "a") this.#leaving = this.#b;
    if (side === "a" && file.name === this.#awaited?.name) this.#pending = this.#awaited.state;
    this.#awaited = null;
    this.#sources.openFile(file, side);
  }

  closeOther(): void {
    if (this.#b === null) return;
    this.#sources.cancel("b");
    this.#b = null;
    this.set({ otherSelection: null, side: "a" });
    if (this.state.t > this.end) this.moveTo(this.end);
    this.zoom(this.state.from, this.state.to);
    this.#invalidate();
  }

  keep(): KeptPage | null {
    const loaded = this.#a;
    if (loaded === null) return null;
    return { loaded, other: this.#b, state: this.state };
  }

  putBack({ loaded, other, state }: KeptPage): void {
    this.#sources.cancel();
    this.#loading.hide();
    this.#a = loaded;
    this.#b = other;
    this.live.reset();
    this.set({ ...state, playing: false });
    // Its connection was closed when another trace was opened.
    if (loaded.source.type === "live") this.open(loaded.source);
    this.#invalidate();
  }

  set(change: Partial<AppState>): void {
    this.#store.set(change);
  }

  moveTo(t: number, event?: number): void {
    const loaded = this.#a;
    if (loaded === null) return;
    const at = Math.min(this.end, Math.max(0, t));
    this.set({ t: at, event: event ?? lastAt(loaded.trace, at) });
  }

  select(selection: Selection | null): void {
    this.#select("a", selection);
  }

  selectHere(selection: Selection | null): void {
    this.#select(this.#b === null ? "a" : this.state.side, selection);
  }

  actionsOf(side: Side): Actions {
    if (side === "a") return this;
    return {
      set: (change) => this.set(change),
      moveTo: (t) => this.moveTo(t),
      select: (selection) => this.#select("b", selection),
      zoom: (from, to) => this.zoom(from, to),
      scroll: (lanes, most) => this.scroll(lanes, most),
    };
  }

  #select(side: Side, selection: Selection | null): void {
    if (selection !== null && isNarrow()) this.set({ inspector: true });
    this.set(side === "a" ? { selection, side } : { otherSelection: selection, side });
    const trace = (side === "a" ? this.#a : this.#b)?.trace;
    if (selection?.type !== "event" || trace === undefined || selection.event >= trace.count)
      return;
    const t = trace.t[selection.event] as number;
    this.moveTo(t, side === "a" ? selection.event : undefined);
    this.#show(t);
  }

  zoom(from: number, to: number): void {
    const [start, end] = clampWindow(from, to, this.end);
    this.set({ from: start, to: end });
  }

  scroll(lanes: number, most: number): void {
    const from = Math.min(most, Math.max(0, this.state.scroll));
    this.set({ scroll: Math.min(most, Math.max(0, from + lanes)) });
  }

  step(by: 1 | -1): void {
    const { trace } = this.#a ?? {};
    if (trace === undefined || trace.count === 0) return;
    const event = Math.min(trace.count - 1, Math.max(0, this.state.event + by));
    this.select({ type: "event", event });
  }

  stepDelivery(by: 1 | -1): void {
    const { trace } = this.#a ?? {};
    if (trace === undefined) return;
    const event = nextDelivery(trace, this.state.event, by);
    if (event >= 0) this.select({ type: "event", event });
  }

  jump(kinds: readonly MarkKind[], direction: 1 | -1 = 1): void {
    const loaded = this.#a;
    if (loaded === null) return;
    const mark: Mark | null = nextMark(loaded.index.marks, kinds, this.state.t, direction);
    if (mark === null) {
      this.say(direction === 1 ? "None after the cursor." : "None before the cursor.");
      return;
    }
    if (mark.event >= 0) this.select({ type: "event", event: mark.event });
    else {
      this.moveTo(mark.t);
      this.#show(mark.t);
    }
    this.say(mark.text);
  }

  scrollLanes(by: number): void {
    this.#panels.first?.scrollLanes?.(by);
  }

  togglePlay(): void {
    if (this.#a === null) return;
    if (!this.state.playing && this.state.t >= this.end && this.state.loop === null) this.moveTo(0);
    this.set({ playing: !this.state.playing });
  }

  toggleLoop(): void {
    const { loop, from, to } = this.state;
    this.set({ loop: loop === null ? [Math.max(0, from), Math.min(this.end, to)] : null });
  }

  fit(): void {
    this.zoom(...wholeWindow(this.end));
  }

  nextTheme(): void {
    this.#theme.next();
    this.say(`Theme: ${this.#theme.theme}`);
  }

  async copyLink(): Promise<void> {
    this.say(await this.#address.copy());
  }

  async export(kind: ExportKind): Promise<void> {
    if (this.#a !== null) this.say(await exportView(kind, this.#panels.shown(this.state)));
  }

  showOpen(): void {
    new OpenDialog(this).open();
  }
  showRun(): void {
    this.#runDialog ??= new RunDialog(this);
    this.#runDialog.open();
  }
  showFork(): void {
    if (this.#a === null) return;
    if (this.#a.trace.header.module === "none") new ForkDialog(this, this.#a).open();
    else this.say("This run needs its module, which the page does not have: use patina sim --use.");
  }
  showHelp(): void {
    new HelpDialog(this.#theme.palette).open();
  }
  startStory(): void {
    this.#story.start();
  }

  say(text: string): void {
    this.#toast.say(text);
  }

  toggleLive(): void {
    if (this.#a?.source.type !== "live") return;
    const { growth, text } = this.live.toggle();
    if (growth !== null) this.#grow(growth.loaded, growth.shift);
    this.say(text);
    this.#invalidate();
  }

  #loaded(side: Side, loaded: Loaded, { first, shift }: Arrival): void {
    this.#loading.hide();
    if (side === "b") {
      const showedAll = this.#a !== null && this.state.from <= 0 && this.state.to >= this.end;
      this.#b = loaded;
      if (first && showedAll) this.fit();
      // The link's cursor may lie beyond the end of the first trace.
      const t = this.#pendingOther?.t ?? 0;
      if (this.#a !== null && t > this.#a.end) this.moveTo(t);
      this.#pendingOther = null;
      this.#invalidate();
      return;
    }
    if (first) {
      this.#a = loaded;
      this.live.reset();
      if (this.#b === this.#leaving) this.#b = null;
      this.set(freshState(this.state, loaded, window.innerWidth));
      this.moveTo(openingTime(loaded));
      this.#applyPending();
    } else {
      const growth = this.live.arrive(loaded, shift);
      if (growth !== null) this.#grow(growth.loaded, growth.shift);
    }
    this.#invalidate();
  }

  /** Handles growth of a live trace: a cursor at the end stays at the end. */
  #grow(loaded: Loaded, shift: Shift): void {
    const before = this.#a;
    this.#a = loaded;
    if (before !== null) this.set(grownState(this.state, before, { loaded, shift }));
  }

  #linked(side: Side, trouble: string | null): void {
    if (side !== "a" || trouble === this.live.trouble) return;
    if (this.#a !== null) this.say(trouble ?? "Reconnected.");
    this.live.trouble = trouble;
    this.#invalidate();
  }

  #applyPending(): void {
    const pending = this.#pending;
    this.#pending = null;
    if (pending === null || Object.keys(pending).length === 0) {
      return;
    }
    const t = pending.t ?? this.state.t;
    // A link that names a view means that view alone and by time, unless it says otherwise.
    this.set({ ...(pending.view && { split: null, axis: "time" }), ...pending, playing: false });
    this.moveTo(t, pending.event);
    if (pending.from === undefined && (t < this.state.from || t > this.state.to)) this.fit();
  }

  #failed(why: string, side: Side, locked: Source | null): void {
    if (locked !== null) {
      this.#loading.hide();
      new TokenDialog(this, why, locked, side).open();
      return;
    }
    this.#loading.fail(why);
    this.#invalidate();
  }

  /** Moves the window so that `t` is in it. */
  #show(t: number): void {
    const scale = scaleOf(this.#a, this.state);
    const { from, to } = this.state;
    const window = windowFor(
      { from: scale.placeAt(from), to: scale.placeAt(to) },
      scale.placeAt(t),
    );
    if (window !== null) this.zoom(...scale.window(...window));
  }

  #key(event: KeyboardEvent): void {
    if (dialogOpen() || event.defaultPrevented) return;
    const action = actionFor(event);
    if (action === null) return;
    if (this.#a === null && action.group !== "trace" && action.keys[0] !== "t") return;
    event.preventDefault();
    action.act(this, event.shiftKey);
  }

  /** Schedules a redraw. All changes before the next frame share it. */
  #invalidate(): void {
    if (this.#frame !== 0) return;
    this.#frame = requestAnimationFrame((now) => {
      this.#frame = 0;
      this.#tick(now);
    });
  }

  #tick(now: number): void {
    const loaded = this.#a;
    if (loaded !== null && this.state.playing) {
      const frameMs = this.#lastFrame === 0 ? 16 : now - this.#lastFrame;
      // With reduced motion the picture changes a few times a second instead of gliding.
      const wait = this.#reducedMotion.matches && this.#lastFrame !== 0 && frameMs < stepMs;
      this.#invalidate();
      if (wait) return;
      const { t, playing } = advance(this.state, frameMs, this.end, this.#reducedMotion.matches);
      this.#lastFrame = now;
      this.moveTo(t);
      this.#show(t);
      if (!playing) this.set({ playing });
    } else this.#lastFrame = 0;
    this.#render();
  }

  #render(): void {
    const start = performance.now();
    const loaded = this.#a;
    this.root.dataset["open"] = loaded === null ? "no" : "yes";
    this.#topbar.update(this);
    this.#welcome.root.hidden = loaded !== null;
    if (loaded === null) return;
    if (!hasView(loaded, this.state.view)) this.set({ view: "spacetime" });
    if (!hasView(loaded, this.state.split ?? "spacetime")) this.set({ split: null });
    if (this.state.axis !== "time" && !hasSteps(loaded)) this.set({ axis: "time" });
    const scene: Scene = {
      loaded,
      state: this.state,
      palette: this.#theme.palette,
      reducedMotion: this.#reducedMotion.matches,
    };
    this.root.dataset["inspector"] = scene.state.inspector ? "yes" : "no";
    this.#viewBar.update(scene);
    this.#compare.update();
    this.#sickBar.update(this.#inspected(scene));
    this.#panels.update(scene.state, scene.palette, scene.reducedMotion);
    if (scene.state.inspector) this.#inspector.update(this.#inspected(scene));
    this.#dock.update(scene);
    this.#story.update();
    // Read by the tests of the seeking speed.
    this.root.dataset["renderMs"] = (performance.now() - start).toFixed(2);
    this.#address.follow();
  }

  /** The scene of the side with the most recent selection. */
  #inspected(scene: Scene): Scene {
    if (this.#b === null || scene.state.side === "a") return scene;
    return { ...scene, loaded: this.#b, state: sideState(scene.state, this.#b) };
  }
}

/** Keeps a deep link to what the visualizer shows in the browser's address bar. */
import type { AppApi } from "./app-api.ts";
import { formatLink } from "./deep-link.ts";

const followMs = 300;

export class Address {
  readonly #app: Pick<AppApi, "state" | "loaded" | "other">;
  #timer = 0;
  /** The address that this page last wrote; a change to that value is ignored. */
  #written: string | null = null;

  constructor(app: Pick<AppApi, "state" | "loaded" | "other">) {
    this.#app = app;
  }

  isOwn(hash: string): boolean {
    return hash.replace(/^#/, "") === this.#written;
  }

  /** Updates the address shortly after the state changes, but never during playback. */
  follow(): void {
    clearTimeout(this.#timer);
    if (this.#app.state.playing) return;
    this.#timer = window.setTimeout(async () => {
      this.#written = await this.#link();
      // Drops the query string, which names what was opened first. That may no longer be what is shown.
      history.replaceState(null, "", `${location.pathname}#${this.#written}`);
    }, followMs);
  }

  /** Copies the link, and returns a status message. */
  async copy(): Promise<string> {
    const url = `${location.href.replace(/[?#].*$/, "")}#${await this.#link()}`;
    try {
      await navigator.clipboard.writeText(url);
    } catch {
      history.replaceState(null, "", url);
      return "The link is in the address bar.";
    }
    return this.#app.loaded?.source.type === "file"
      ? "Link copied. It names the file; whoever opens it must have it too."
      : "Link copied.";
  }

  async #link(): Promise<string> {
    const { state, loaded, other } = this.#app;
    return await formatLink(state, loaded?.source ?? null, other?.source ?? null);
  }
}

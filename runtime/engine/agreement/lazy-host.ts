/** Loads the consensus code (`AgreementHost`) into the network thread at first use, so that a fleet without voters pays nothing. */
import { existsSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { Address } from "../../../core/base/ids.ts";
import type { AgreementHost, HostOptions } from "./agreement-host.ts";

/** How many bytes of messages are queued while the voter's file is read. Further messages are dropped. */
const maxEarlyBytes = 2 ** 20;

/** The name does not begin with the database's, because a restore moves all such files away. */
export const voterFileOf = (dbPath: string): string =>
  join(dirname(dbPath), `voter-${basename(dbPath)}.bin`);

export class LazyHost {
  readonly #options: HostOptions;
  readonly #early: ((host: AgreementHost) => void)[] = [];
  #earlyBytes = 0;
  loaded: AgreementHost | null = null;

  constructor(options: HostOptions) {
    this.#options = options;
    if (existsSync(options.path)) this.use(() => {});
  }

  use(act: (host: AgreementHost) => void): void {
    if (this.loaded !== null) act(this.loaded);
    else if (this.#early.push(act) === 1) void this.#load();
  }

  /** See `AgreementHost.erase`. */
  async erase(): Promise<void> {
    if (existsSync(this.#options.path))
      await new Promise((resolve) => this.use((host) => resolve(host.erase())));
  }

  /** @returns whether this message of the `host` channel has agreement's kind */
  heard(from: Address, bytes: Uint8Array): boolean {
    if (bytes[1] !== 32) return false;
    if (this.loaded !== null || (this.#earlyBytes += bytes.length) < maxEarlyBytes)
      this.use((host) => host.message(from, bytes));
    return true;
  }

  async #load(): Promise<void> {
    const host = new (await import("./agreement-host.ts")).AgreementHost(this.#options);
    await host.open();
    this.loaded = host;
    for (const act of this.#early.splice(0)) act(host);
  }
}

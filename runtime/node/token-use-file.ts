/** Gathers the last uses of API tokens from the node's processes, and keeps them in a file beside the database. */
import { readFileSync } from "node:fs";
import { rename, writeFile } from "node:fs/promises";
import { isDeepStrictEqual } from "node:util";
import * as v from "valibot";
import { unlessThrown } from "../../core/base/unless-thrown.ts";
import { pathOf } from "../engine/config/member-files.ts";
import { latestUses, type TokenUses } from "../engine/rights/token-uses.ts";
import type { ClientService } from "../engine/service/client-service.ts";
import type { TokenUse } from "../engine/service/member-questions.ts";
import type { ApiWorkers } from "../front/workers/api-workers.ts";

/** A crash loses the token uses of at most this interval. */
const saveEveryMs = 5 * 60_000;

const storedUses = v.record(v.string(), v.pipe(v.number(), v.minValue(0), v.maxValue(2 ** 48)));

export class TokenUseFile {
  readonly #path: string;
  readonly #service: ClientService;
  readonly #workers: ApiWorkers | null;
  readonly #timer = setInterval(() => void this.#save(), saveEveryMs).unref();
  #saved: TokenUses;
  #saving = Promise.resolve();

  constructor(dbPath: string, service: ClientService, workers: ApiWorkers | null) {
    this.#path = pathOf("token-uses", dbPath);
    this.#service = service;
    this.#workers = workers;
    this.#saved = readUses(this.#path);
  }

  /** Revoked tokens are left out. */
  async list(): Promise<TokenUse[]> {
    const running = await Promise.all([
      this.#service.tokenUses(),
      this.#workers?.tokenUses() ?? {},
    ]);
    const uses = latestUses([this.#saved, ...running]);
    return this.#service.tokens.configured.flatMap(({ name, hash }) => {
      const usedMs = uses[hash];
      return usedMs === undefined ? [] : { name, hash, usedMs };
    });
  }

  /** Call while the clients are still connected. */
  close(): Promise<void> {
    clearInterval(this.#timer);
    return this.#save();
  }

  /** Never fails, and does not sync: nothing but a listing depends on the file. */
  #save(): Promise<void> {
    const save = async (): Promise<void> => {
      const uses = Object.fromEntries(
        (await this.list()).map(({ hash, usedMs }) => [hash, usedMs]),
      );
      if (isDeepStrictEqual(uses, this.#saved)) return;
      await writeFile(`${this.#path}.new`, JSON.stringify(uses), { mode: 0o600 });
      await rename(`${this.#path}.new`, this.#path);
      this.#saved = uses;
    };
    return (this.#saving = this.#saving.then(save).catch(() => {}));
  }
}

function readUses(path: string): TokenUses {
  // The file may be missing, or a power failure may have cut it short.
  return unlessThrown(
    () => ({ ...v.parse(storedUses, JSON.parse(readFileSync(path, "utf8"))) }),
    {},
  );
}

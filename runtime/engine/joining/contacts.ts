/**
 * Remembers the addresses of the issuers and of a few other members, in a file beside the database. A node with an expired
 * certificate cannot learn that from the membership. The file holds only hints, and may be missing.
 */
import { readFileSync } from "node:fs";
import * as v from "valibot";
import type { MemberInfo } from "../service/node-service.ts";
import { replaceFile } from "../store/file/sync.ts";
import { pathOf } from "../config/member-files.ts";

const fileSchema = v.object({
  issuers: v.array(v.tuple([v.string(), v.string()])),
  others: v.array(v.string()),
});

/** Only the most recently seen issuers are kept. */
const maxIssuers = 16;
const maxOthers = 4;

export class Contacts {
  readonly #path: string;
  /** Addresses by name. */
  #issuers = new Map<string, string>();
  #others: readonly string[] = [];
  #saved = "";

  constructor(dbPath: string) {
    this.#path = pathOf("contacts", dbPath);
    try {
      const { issuers, others } = v.parse(fileSchema, JSON.parse(readFileSync(this.#path, "utf8")));
      [this.#issuers, this.#others] = [new Map(issuers), others];
    } catch {
      // Without the file, the node can still contact its bootstrap nodes.
    }
  }

  get issuers(): string[] {
    return [...this.#issuers.values()];
  }

  get addresses(): string[] {
    return [...this.issuers, ...this.#others];
  }

  get isAlone(): boolean {
    return this.#others.length === 0;
  }

  isIssuer(name: string): boolean {
    return this.#issuers.keys().some((one) => one.toLowerCase() === name.toLowerCase());
  }

  metIssuer(name: string, address: string): void {
    this.#issuers.delete(name);
    this.#issuers = new Map([...this.#issuers, [name, address] as const].slice(-maxIssuers));
  }

  discardIssuer(name: string): void {
    this.#issuers.delete(name);
  }

  /** Takes the current addresses, and saves them if they have changed. @param alive the other members */
  update(alive: readonly MemberInfo[]): void {
    for (const { name, addr } of alive) if (this.#issuers.has(name)) this.#issuers.set(name, addr);
    // The members that have run longest are the likeliest to be there in a month.
    const oldest = alive.toSorted((a, b) => a.epoch - b.epoch).map(({ addr }) => addr);
    this.#others = [...new Set([...oldest, ...this.#others])].slice(0, maxOthers);
    const text = JSON.stringify({ issuers: [...this.#issuers], others: this.#others });
    try {
      if (text !== this.#saved) replaceFile(this.#path, text);
      this.#saved = text;
    } catch {
      // The store reports a failing disk.
    }
  }
}

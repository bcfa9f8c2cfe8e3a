/**
 * An issuer's record of its join tokens and of the names that it has certified. It is a SQLite file beside the database, which
 * `patina join-token` opens too. It is not replicated, so members cannot write it, and uses are counted exactly.
 */
import { hash, randomBytes } from "node:crypto";
import { chownSync, existsSync, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import Database from "better-sqlite3";
import type { Role } from "../security/certificate-info.ts";
import { pathOf } from "../config/member-files.ts";
import { secretBytes } from "./token.ts";

export interface TokenTerms {
  readonly role: Role;
  /** The only name that it admits; null for any unused one. */
  readonly name: string | null;
  readonly expiresMs: number;
  readonly maxUses: number | null;
}

export interface TokenRecord extends TokenTerms {
  /** The start of the secret's hash. It may be shown and logged. */
  readonly id: string;
  /** Null for a token of an earlier release. */
  readonly madeMs: number | null;
  readonly uses: number;
  readonly withdrawn: 0 | 1;
}

export interface Holder {
  readonly name: string;
  /** The hash of its public key. */
  readonly key: string;
  /** Its newest certificate. */
  readonly cert: string;
  /** The id of the token that it was issued for, if any. */
  readonly token: string | null;
  /** Until this time the certificate could be renewed, so the name stays taken. */
  readonly keptUntilMs: number;
}

const layout = `
CREATE TABLE IF NOT EXISTS token (
  hash TEXT PRIMARY KEY, id TEXT AS (substr(hash, 1, 12)), role TEXT NOT NULL, name TEXT, expiresMs INTEGER NOT NULL,
  maxUses INTEGER, uses INTEGER NOT NULL DEFAULT 0, withdrawn INTEGER NOT NULL DEFAULT 0);
CREATE TABLE IF NOT EXISTS holder (
  name TEXT PRIMARY KEY COLLATE NOCASE, key TEXT NOT NULL, cert TEXT NOT NULL, token TEXT, keptUntilMs INTEGER NOT NULL);
CREATE INDEX IF NOT EXISTS holder_key ON holder (key);
CREATE INDEX IF NOT EXISTS holder_age ON holder (keptUntilMs);`;

/** For this long, a token that has expired is not mistaken for a wrong one. */
const expiredKeptMs = 365 * 86_400_000;

export class IssuerRecords {
  readonly #db: Database.Database;

  constructor(dbPath: string) {
    const path = pathOf("issuer", dbPath);
    if (!existsSync(path)) {
      writeFileSync(path, "", { flag: "a", mode: 0o600 });
      // Root may make the first token for a node that runs as another user.
      const { uid, gid } = statSync(dirname(path));
      if (process.getuid?.() === 0) chownSync(path, uid, gid);
    }
    this.#db = new Database(path, { timeout: 1000 });
    // A commit is the removal of the journal. With less than EXTRA, a power loss could bring back a withdrawn or used token.
    this.#db.exec("PRAGMA synchronous = EXTRA; PRAGMA fullfsync = ON");
    this.#db.exec(layout);
    if (this.#lacksMadeMs()) {
      // The node and a command may open the file at once.
      const add = (): unknown =>
        this.#lacksMadeMs() && this.#db.exec("ALTER TABLE token ADD COLUMN madeMs INTEGER");
      this.#db.transaction(add).immediate();
    }
  }

  #lacksMadeMs(): boolean {
    const sql = "SELECT 1 FROM pragma_table_info('token') WHERE name = 'madeMs'";
    return this.#db.prepare(sql).get() === undefined;
  }

  /** @returns the secret, of which only a hash is kept */
  addToken(terms: TokenTerms, nowMs = Date.now()): string {
    const secret = randomBytes(secretBytes).toString("hex");
    this.#db.prepare("DELETE FROM token WHERE expiresMs < ?").run(nowMs - expiredKeptMs);
    this.#db
      .prepare(
        "INSERT INTO token (hash, role, name, expiresMs, maxUses, madeMs) VALUES (?, :role, :name, :expiresMs, :maxUses, ?)",
      )
      .run(hash("sha256", secret), nowMs, terms);
    return secret;
  }

  token(secret: string): TokenRecord | undefined {
    return this.#db
      .prepare<[string], TokenRecord>("SELECT * FROM token WHERE hash = ?")
      .get(hash("sha256", secret));
  }

  /** The tokens that have not expired or been withdrawn. */
  tokens(nowMs: number): TokenRecord[] {
    return this.#db
      .prepare<[number], TokenRecord>("SELECT * FROM token WHERE expiresMs > ? AND NOT withdrawn")
      .all(nowMs);
  }

  /** @returns false if there is no such token */
  withdraw(id: string): boolean {
    return this.#db.prepare("UPDATE token SET withdrawn = 1 WHERE id = ?").run(id).changes > 0;
  }

  holder(by: "name" | "key", value: string): Holder | undefined {
    return this.#db.prepare<[string], Holder>(`SELECT * FROM holder WHERE ${by} = ?`).get(value);
  }

  holders(): Holder[] {
    return this.#db.prepare<[], Holder>("SELECT * FROM holder ORDER BY name").all();
  }

  record(holder: Holder, usesToken: boolean, nowMs: number): void {
    const db = this.#db;
    db.transaction(() => {
      db.prepare("DELETE FROM holder WHERE keptUntilMs < ?").run(nowMs);
      db.prepare("REPLACE INTO holder VALUES (:name, :key, :cert, :token, :keptUntilMs)").run(
        holder,
      );
      if (usesToken) db.prepare("UPDATE token SET uses = uses + 1 WHERE id = ?").run(holder.token);
    })();
  }

  close(): void {
    this.#db.close();
  }
}

/**
 * The PGlite database that answers queries of the system catalogs. Its files are in WebAssembly's memory, so no statement can
 * reach those of the machine. Clients' statements run without privileges, in a read-only transaction that is rolled back.
 */
import { mkdirSync, openAsBlob, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { PGlite } from "@electric-sql/pglite";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { catalogIn } from "../../../engine/catalog/schema.ts";
import { objectsOf } from "../constraints.ts";
import { Relations } from "../sql/relations.ts";
import { withLengths } from "../types/binary-forms.ts";
import { replaceSessionFunctions, revokeOtherFunctions } from "./functions.ts";
import type { CatalogAnswer, CatalogFailure, CatalogQuestion, Who } from "./messages.ts";
import { mirrorOf, sqliteFunction, type Mirror } from "./mirror.ts";
import { holds, type Principal } from "../../../engine/rights/authenticator.ts";
import { ownerOf } from "../../../../core/schema/sequences.ts";
import { firstOidOf, updateBetween } from "./mirror-update.ts";

const settings = ["shared_buffers=1MB", "wal_buffers=64kB", "TimeZone=UTC", "temp_file_limit=16MB"];
const options = {
  startParams: [...PGlite.defaultStartParams, ...settings.flatMap((setting) => ["-c", setting])],
};
const withoutParameters = {
  parameterOids: [],
  parameterFormats: [],
  values: [],
  resultFormats: [],
};
/** PGlite has no autovacuum, and each dropped part leaves some hundred dead rows in the catalogs. */
const dropsPerVacuum = 200;
const catalogsWithOids =
  "pg_class, pg_type, pg_enum, pg_attrdef, pg_constraint, pg_trigger, pg_rewrite";
const maxAnswerBytes = 32 * 2 ** 20;
/** When V8's stack overflows before PostgreSQL's own, PGlite reports nothing. The error ends the process. */
const overflow: CatalogFailure = {
  code: "54001",
  message: "stack depth limit exceeded",
  fields: {},
};

/** Whoever owns the schema `public` is the client's role, whatever its name is at the moment. */
const clientRole = "(SELECT nspowner FROM pg_namespace WHERE nspname = 'public')";

export async function createImage(image: string): Promise<void> {
  const initDbStartParams = ["--wal-segsize=1", ...settings.map((setting) => `--set=${setting}`)];
  const db = await PGlite.create({ ...options, initDbStartParams });
  await db.exec(`CREATE ROLE patina LOGIN;
    ALTER SCHEMA public OWNER TO patina;
    ALTER DATABASE postgres OWNER TO patina;
    GRANT pg_read_all_settings TO patina;
    -- With it, a SELECT could become the superuser again.
    REVOKE EXECUTE ON FUNCTION set_config FROM PUBLIC;
    ${sqliteFunction};
    -- psql 15 and 16 list databases with this column, since renamed. A function of the row can be read like one.
    CREATE FUNCTION pg_catalog.daticulocale(pg_database) RETURNS text RETURN $1.datlocale;
    ${replaceSessionFunctions};
    ${revokeOtherFunctions};
    UPDATE pg_authid SET rolname = 'patina_system' WHERE rolsuper;
    DELETE FROM pg_database WHERE datistemplate`);
  await db.exec("CHECKPOINT");
  // The templates are two thirds of the files.
  const { FS } = db.Module;
  for (const folder of ["1", "4"].map((oid) => `${PGlite.paths.PGDATA}/base/${oid}`)) {
    for (const name of FS.readdir(folder))
      if (!name.startsWith(".")) FS.unlink(`${folder}/${name}`);
  }
  const bytes = await (await db.dumpDataDir("gzip")).bytes();
  rmSync(dirname(image), { recursive: true, force: true });
  mkdirSync(dirname(image), { recursive: true });
  writeFileSync(`${image}.new`, bytes, { flush: true });
  renameSync(`${image}.new`, image);
}

export class CatalogDatabase {
  readonly #db: PGlite;
  #relations = new Relations([], () => []);
  #statements: readonly string[] = [];
  #mirror: Mirror = { steps: [], parts: new Map() };
  /** How many parts have been dropped since the last VACUUM of all catalogs. */
  #dropped = 0;
  /** The client for which the open transaction has changed names and privileges. */
  #client: Omit<Who, "session"> | null = null;

  private constructor(db: PGlite) {
    this.#db = db;
  }

  static async open(image: string): Promise<CatalogDatabase> {
    const loadDataDir = await openAsBlob(image, { type: "application/gzip" });
    const db = await PGlite.create({ ...options, loadDataDir });
    // Without it, a rollback has no user to return to.
    await db.exec("SET SESSION AUTHORIZATION patina_system");
    return new CatalogDatabase(db);
  }

  /** Makes the database have this schema. */
  async follow(statements: readonly string[]): Promise<void> {
    const mirror = mirrorOf(statements);
    const { drops, steps } = updateBetween(this.#mirror, mirror);
    this.#client = null;
    await this.#db.exec("ROLLBACK");
    await this.#drop(drops);
    await this.#db.exec("GRANT CREATE ON SCHEMA public TO patina; SET ROLE patina");
    const nextOids = new Map<string, number>();
    for (const { part, step } of steps) {
      this.#oidCounter[0] = nextOids.get(part) ?? firstOidOf(part);
      for (const sql of step) if (await this.#accepts(sql)) break;
      nextOids.set(part, this.#oidCounter[0]);
    }
    await this.#db.exec("RESET ROLE; REVOKE CREATE ON SCHEMA public FROM patina");
    this.#mirror = mirror;
    this.#statements = statements;
    this.#relations.close();
    this.#relations = new Relations(statements, () => []);
  }

  async #drop(drops: readonly string[]): Promise<void> {
    if (drops.length === 0) return;
    // One fails if its part could not be created, or has gone with another.
    for (const sql of drops) await this.#accepts(sql);
    this.#dropped += drops.length;
    const isDue = this.#dropped >= dropsPerVacuum;
    if (isDue) this.#dropped = 0;
    // An oid counts as in use while a dead row has it, and until a checkpoint has removed its file.
    await this.#db.exec(
      isDue
        ? "VACUUM"
        : `VACUUM (INDEX_CLEANUP off, TRUNCATE off, PROCESS_TOAST off, SKIP_DATABASE_STATS) ${catalogsWithOids}`,
    );
    await this.#db.exec("CHECKPOINT");
  }

  async #accepts(sql: string): Promise<boolean> {
    const reply = await this.#db.execProtocolRaw(messagesOf({ sql, ...withoutParameters }));
    return !("code" in answerOf(Buffer.from(reply), true));
  }

  /** `TransamVariables->nextOid` in PostgreSQL's memory (access/transam.h), which no statement can set. */
  get #oidCounter(): Uint32Array {
    const module = this.#db.Module as PGlite["Module"] & { _TransamVariables: number };
    const { buffer } = module.HEAPU8;
    return new Uint32Array(
      buffer,
      new DataView(buffer).getUint32(module._TransamVariables, true),
      1,
    );
  }

  async ask(question: CatalogQuestion, who: Who): Promise<CatalogAnswer | CatalogFailure> {
    try {
      await this.#become(who);
    } catch (error) {
      this.#client = null;
      const { code = "XX000", message } = error as Partial<CatalogFailure> & Error;
      return { code, message, fields: {} };
    }
    const chunks: Buffer[] = [];
    let bytes = 0;
    await this.#db.execProtocolRawStream(messagesOf(question), {
      onRawData(data) {
        if ((bytes += data.length) <= maxAnswerBytes) chunks.push(Buffer.from(data));
      },
    });
    if (bytes <= maxAnswerBytes) {
      const answer = answerOf(Buffer.concat(chunks), "values" in question);
      if (answer !== overflow) await this.#db.exec("ROLLBACK TO question");
      return "code" in answer ? explained(answer) : answer;
    }
    const message = `the result of a catalog query is larger than ${maxAnswerBytes} bytes`;
    return { code: "54000", message, fields: { hint: "select fewer rows" } };
  }

  /** Takes on the client's names, rights and settings. The transaction stays open for its next query, as hiding tables is slow. */
  async #become({ session, ...client }: Who): Promise<void> {
    if (!isDeepStrictEqual(client, this.#client)) {
      await this.#db.exec("ROLLBACK; BEGIN");
      await this.#restrict(client.principal);
      if (client.hideCatalog) await this.#hideCatalog();
      await this.#rename(client);
      await this.#db.exec("SET TRANSACTION READ ONLY; SAVEPOINT question");
      this.#client = client;
    }
    await this.#db.query(
      `SELECT pg_stat_clear_snapshot(), set_config('patina.session', $1, true),
        (SELECT count(set_config(key, value, true)) FROM json_each_text($1::json -> 'settings')
          WHERE key IN ('timezone', 'intervalstyle', 'bytea_output', 'search_path', 'application_name')),
        set_config('session_authorization', pg_get_userbyid(${clientRole}), true)`,
      [JSON.stringify(session)],
    );
  }

  /** Drops what the token may not use, and revokes what it may not do. The rest keeps its oids, which clients hold on to. */
  async #restrict(principal: Principal): Promise<void> {
    if (principal.admin) return;
    const { rows } = await this.#db.query<{ name: string; isView: boolean }>(
      `SELECT relname AS name, relkind = 'v' AS "isView" FROM pg_class
      WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'v') ORDER BY 2 DESC`,
    );
    const changes = rows.map(({ name, isView }) => {
      const reads = this.#relations.allows(name, "read", principal);
      const writes = !isView && this.#relations.allows(name, "write", principal);
      const relation = `public.${quoteName(name)}`;
      if (reads && writes) return "";
      if (!reads && !writes)
        return `DROP ${isView ? "VIEW" : "TABLE"} IF EXISTS ${relation} CASCADE`;
      return `REVOKE ${reads ? "INSERT, UPDATE, DELETE, TRUNCATE" : "SELECT"} ON ${relation} FROM patina`;
    });
    await this.#db.exec(changes.join(";"));
    if (principal.read.has("*")) return;
    for (const sequence of this.#relations.sequences.values()) {
      const { name } = sequence;
      if (!ownerOf(sequence) && !holds(principal.write, name) && !holds(principal.read, name))
        await this.#db.exec(`DROP SEQUENCE IF EXISTS public.${quoteName(name)} CASCADE`);
    }
    const unused = await this.#db.query<{ sql: string }>(
      `SELECT 'DROP TYPE ' || oid::regtype || ' CASCADE' AS sql FROM pg_type
      WHERE typtype = 'e' AND NOT EXISTS (SELECT FROM pg_attribute WHERE atttypid IN (pg_type.oid, typarray))`,
    );
    for (const { sql } of unused.rows) await this.#db.exec(sql);
  }

  /** Hides the service discovery tables, as migration tools claim all tables in `public`. A DROP would take dependent views too. */
  async #hideCatalog(): Promise<void> {
    const moves = catalogIn(objectsOf(this.#statements))
      .filter(({ kind }) => kind === "table" || kind === "view")
      .map(({ name }) => `ALTER TABLE IF EXISTS public.${name} SET SCHEMA patina_hidden`);
    await this.#db.exec(`CREATE SCHEMA patina_hidden; ${moves.join(";")}`);
  }

  /** Gives the role and the database the client's names. ALTER cannot rename the current database. */
  async #rename(who: Pick<Who, "user" | "database">): Promise<void> {
    await this.#db.query(
      `WITH renamed AS (UPDATE pg_database SET datname = $2::text::name)
      UPDATE pg_authid SET rolname = $1::text::name
      WHERE oid = ${clientRole} AND $1::text::name NOT IN (SELECT rolname FROM pg_authid)
        -- Setting the role to "none" would leave the superuser in charge.
        AND $1 NOT IN ('', 'none')`,
      [who.user, who.database],
    );
  }
}

/** No token has the privilege to call a function that `functions.ts` leaves out. */
function explained(failure: CatalogFailure): CatalogFailure {
  const name = /^permission denied for function (\w+)$/.exec(failure.message)?.[1];
  if (name === undefined) return failure;
  const message = `function ${name}() is not supported in a query of the system catalogs`;
  const hint = "Look up names and oids in one statement, and call the function in another.";
  return { code: "0A000", message, fields: { hint } };
}

const int16s = (words: readonly number[]): Buffer =>
  Buffer.from(Uint16Array.from(words).buffer).swap16();
const int32s = (words: readonly number[]): Buffer =>
  Buffer.from(Uint32Array.from(words).buffer).swap32();

function message(type: string, ...parts: (string | Buffer)[]): Buffer {
  const body = Buffer.concat(parts.map((part) => Buffer.from(part)));
  return Buffer.concat([Buffer.from(type), int32s([body.length + 4]), body]);
}

/** Parse, Describe and perhaps Bind and Execute, of the unnamed statement and portal; then Sync. */
function messagesOf(question: CatalogQuestion): Buffer {
  const { sql, parameterOids: oids } = question;
  const all = [
    message("P", `\0${sql}\0`, int16s([oids.length]), int32s(oids)),
    message("D", "S\0"),
  ];
  if ("values" in question) {
    const { parameterFormats: formats, values, resultFormats } = question;
    const counts = int16s([formats.length, ...formats, values.length]);
    const results = int16s([resultFormats.length, ...resultFormats]);
    all.push(message("B", "\0\0", counts, Buffer.concat(withLengths(values)), results));
    all.push(message("E", "\0", int32s([0])));
  }
  return Buffer.concat([...all, message("S")]);
}

function answerOf(bytes: Buffer, isExecuted: boolean): CatalogAnswer | CatalogFailure {
  let isComplete = false;
  const answer: CatalogAnswer = { parameters: [], fields: [], rows: [], tag: "" };
  let at = 0;
  const int = (length: number): number => bytes.readIntBE((at += length) - length, length);
  const text = (): string => bytes.toString("utf8", at, (at = bytes.indexOf(0, at) + 1) - 1);
  const list = <Item>(read: () => Item): Item[] => Array.from({ length: int(2) & 0xffff }, read);
  const value = (length = int(4)): Buffer | null =>
    length < 0 ? null : bytes.subarray(at, (at += length));
  while (at < bytes.length) {
    const type = String.fromCharCode(int(1));
    const end = at + int(4);
    isComplete ||= (isExecuted ? "C" : "Tn").includes(type);
    if (type === "t") answer.parameters = list(() => int(4));
    else if (type === "D") answer.rows.push(list(() => value()));
    else if (type === "C") answer.tag = text();
    else if (type === "T") {
      answer.fields = list(() => {
        const [name, , , oid, length, modifier] = [text(), ...[4, 2, 4, 2, 4, 2].map(int)];
        return { name, oid: oid!, length: length!, modifier: modifier! };
      });
    } else if (type === "E") {
      const said = new Map<string, string>();
      for (let key = int(1); key !== 0; key = int(1)) said.set(String.fromCharCode(key), text());
      const [detail, hint, position] = ["D", "H", "P"].map((key) => said.get(key));
      const fields = {
        ...(detail && { detail }),
        ...(hint && { hint }),
        ...(position && { position: Number(position) }),
      };
      return { code: said.get("C") ?? "XX000", message: said.get("M") ?? "", fields };
    }
    at = end;
  }
  return isComplete ? answer : overflow;
}

/**
 * Plans and applies operators' schema changes, and compares this node's schema with each running peer's. A change takes the
 * cluster's migration lock (its request is a `Claim`), and first *fences* its tables: it waits for all members' writes to them.
 */
import { address } from "../../core/base/ids.ts";
import type { LiveProcess } from "../engine/live/host/live-process.ts";
import type { Logger } from "../engine/observe/logger.ts";
import type { KnownSchema } from "../engine/readers/known-schema.ts";
import type { MigrateReply, NetReport } from "../engine/replication/net-messages.ts";
import { SchemaWatch } from "../engine/replication/main-thread/schema-watch.ts";
import { sharedStatements } from "../engine/replication/unique-differences.ts";
import type { LiveInfo } from "../engine/service/live.ts";
import { type SchemaPlan, ServiceError } from "../engine/service/node-service.ts";
import { namesAny } from "../engine/service/schema-service.ts";
import type { SchemaSource } from "../../core/schema/schema-source.ts";
import type { MemberList } from "./member-list.ts";
import type { NetThread } from "./net-thread.ts";
import type { OperatorCommand } from "../engine/service/operator-command.ts";
import { Claim } from "../engine/service/migration-lock/claim.ts";
import {
  describeAbsent,
  type NodeMigrationLock,
} from "../engine/service/migration-lock/node-migration-lock.ts";
import type { StoredSchema } from "../engine/writer/messages.ts";
import { TransactionError } from "../engine/service/transaction-error.ts";
import { obstacleTo } from "../../core/migration-lock/majority.ts";
import type { Absentee, HeldMigrationLock } from "../../core/migration-lock/port.ts";

export interface NodeSchemaOptions {
  readonly known: KnownSchema;
  /** Built-in schema sources. They are added to every schema that an operator gives, so that they are never dropped. */
  readonly builtIn: readonly SchemaSource[];
  readonly net: NetThread;
  readonly migrationLock: NodeMigrationLock;
  readonly members: MemberList;
  readonly live: Pick<LiveProcess, "list">;
  /** This node's address; "" if it has none yet. */
  readonly address: () => string;
  /** Resolves when every API process knows the current schema. */
  readonly settled: () => Promise<void>;
  readonly log: Logger;
}

/** How long a command waits for the migration lock. Longer than the lock waits for a member that is behind. */
const lockWaitMs = 90_000;
/** The pause before another attempt to apply left-out counter increments. */
const addAgainMs = 30_000;

export class NodeSchema {
  readonly #options: NodeSchemaOptions;
  /** How the schemas of running peers differ from this node's. */
  readonly differences: SchemaWatch;
  #addsAfterMs = 0;

  constructor(options: NodeSchemaOptions) {
    this.#options = options;
    const { known, net, members, log } = options;
    this.differences = new SchemaWatch({
      own: () => sharedStatements(known.now.statements),
      ask: (peer) => net.call("askSchema", peer),
      hint: (peer) => void net.call("hintSchema", peer),
      self: () => options.address(),
      peers: () => members.here(options.address()),
      nameOf: (peer) => members.node(address(peer))?.name ?? peer,
      isHere: (peer) => members.isHere(peer),
      isNew: (peer) => members.isNew(peer),
      log: (level, message, fields) => log[level](fields, message),
    });
  }

  /** Records the store's current schema. @param isOther whether it has changed */
  take({ history, ...schema }: StoredSchema, isOther: boolean): void {
    if (history !== undefined) this.#options.migrationLock.history = history;
    this.#options.known.take(schema);
    if (isOther) this.differences.ownChanged(performance.now());
  }

  /** Applies the node's own schema files, all or nothing. */
  async migrate(schema: readonly SchemaSource[]): Promise<MigrateReply> {
    const why = this.differences.whyContradicted(sharedStatements(schema.map(({ text }) => text)));
    if (why !== null) return { type: "refused", why };
    const reply = await this.#options.net.call("migrate", schema);
    if (reply.type === "migrated") this.take(reply.schema, reply.changed);
    return reply;
  }

  /** @throws ServiceError */
  async plan(schema: readonly SchemaSource[]): Promise<SchemaPlan> {
    const { net, members } = this.#options;
    const whole = [...schema, ...this.#options.builtIn];
    const reply = await net.call("planSchema", whole);
    if (reply.type === "refused") throw new ServiceError("schema_refused", reply.why);
    const { plan } = reply;
    const { queries: found, silent } = await net.call("askLive", plan.touched);
    const all = members.all();
    const nameOf = (peer: string): string => all.find(({ addr }) => addr === peer)?.name ?? peer;
    const queries = found.map(({ peer, id, sql }) => ({ node: nameOf(peer), id, sql }));
    const notes = [...plan.notes, ...(await this.#absenceNotes(whole))];
    return { ...plan, notes, elsewhere: { queries, silent: silent.map(nameOf) } };
  }

  /** Returns a warning for the plan if the change will be refused as long as a member is absent. */
  async #absenceNotes(schema: readonly SchemaSource[]): Promise<string[]> {
    const { net, members } = this.#options;
    if (!members.all().some(({ state }) => state === "down" || state === "left")) return [];
    const options = { state: null, destructive: true };
    const { converted } = await net.call("tablesOf", { type: "changeSchema", schema, options });
    if (converted.length === 0) return [];
    return [
      `converts or copies the rows of ${converted.join(", ")}: wait for the absent members, or add --allow-absent`,
    ];
  }

  /** @returns one line per change made @throws ServiceError */
  async operate(command: OperatorCommand): Promise<readonly string[]> {
    if (command.type === "applyLeftOut")
      return await this.#underMigrationLock((claim) => this.#applyLeftOut(command, claim));
    if (command.type === "undoSchema")
      return await this.#underMigrationLock((claim) => this.#change(command, claim));
    if (command.type === "adoptRows")
      return await this.#underMigrationLock((claim) => this.#adopt(command, claim));
    if (command.type !== "changeSchema") return await this.#run(command, false);
    const schema = [...command.schema, ...this.#options.builtIn];
    return await this.#underMigrationLock((claim) => this.#change({ ...command, schema }, claim));
  }

  async #change(
    given: Extract<OperatorCommand, { type: "changeSchema" | "undoSchema" }>,
    claim: Claim,
  ): Promise<readonly string[]> {
    const { migrationLock, members } = this.#options;
    const { foreign } = migrationLock.history;
    const { converted, copied, uncounted, ...held } = await this.#fence(given, claim);
    const { absent, isCutOff } = held;
    const check = (now: HeldMigrationLock): void =>
      refuseMinority(`the rows of ${copied.join(", ")}`, now);
    if (copied.length > 0) check(held);
    if (converted.length > 0 && absent.length > 0 && given.options.absent !== true)
      throw absentRefusal(converted, absent);
    if (uncounted.length > 0 && members.hasSeveralRegions && !given.options.destructive)
      throw uncountedRefusal(uncounted);
    if (copied.length > 0) check(await this.#announceCommit(claim));
    const notes = absent.length > 0 && claim.tables.size > 0 ? [absentNote(absent)] : [];
    const command = migrationLock.history.foreign === foreign ? given : overtaken(given);
    const news = await this.#run(command, isCutOff, notes);
    return given.options.destructive ? [...news, ...notes] : news;
  }

  /** Other nodes may list the same left-out writes, so the migration lock ensures that they are applied once (TU10, TU11). */
  async #applyLeftOut(
    command: Extract<OperatorCommand, { type: "applyLeftOut" }>,
    claim: Claim,
  ): Promise<readonly string[]> {
    const check = (held: HeldMigrationLock): void => {
      const allowed = command.options.absent ? "any" : "minority";
      const obstacle = obstacleTo({ converts: false, writes: true }, held, allowed);
      if (obstacle === null) return;
      const why = `absent members may have applied the same writes: ${describeAbsent(obstacle.members)}`;
      throw new ServiceError("schema_refused", `${why}; to go on without them, add --allow-absent`);
    };
    check(await this.#fence(command, claim));
    check(await this.#announceCommit(claim));
    return await this.#run(command, false);
  }

  /** Applies left-out counter increments without an operator (CT40). The store reports them again if this fails. */
  async addIncrements(ids: readonly number[]): Promise<void> {
    if (performance.now() < this.#addsAfterMs) return;
    this.#addsAfterMs = Infinity;
    const options = { recreated: false, overwrite: false, absent: false };
    const [why] = await this.operate({ type: "applyLeftOut", ids, options }).catch(
      ({ message }: Error) => [message],
    );
    this.#addsAfterMs = why === undefined ? 0 : performance.now() + addAgainMs;
    if (why !== undefined) this.#options.log.warn({ why }, "could not add listed increments yet");
  }

  async #adopt(command: OperatorCommand, claim: Claim): Promise<readonly string[]> {
    refuseMinority("late rows", await this.#fence(command, claim));
    refuseMinority("late rows", await this.#announceCommit(claim));
    return await this.#run(command, false);
  }

  /** Confirms the migration lock with all members again, and tells them that a commit follows (TU11). */
  #announceCommit(claim: Claim): Promise<HeldMigrationLock> {
    claim.isCommitting = true;
    return this.#options.migrationLock.hold(claim, lockWaitMs);
  }

  /** Resolves when this node has the members' writes to the tables that the command changes. */
  async #fence(command: OperatorCommand, claim: Claim) {
    const { net, migrationLock } = this.#options;
    await migrationLock.hold(claim, lockWaitMs);
    const { fenced, ...tables } = await net.call("tablesOf", command);
    for (const table of fenced) claim.tables.add(table);
    return { ...tables, ...(await migrationLock.hold(claim, lockWaitMs)) };
  }

  async #underMigrationLock(
    work: (claim: Claim) => Promise<readonly string[]>,
  ): Promise<readonly string[]> {
    const { migrationLock } = this.#options;
    const claim = new Claim();
    try {
      const news = await work(claim);
      await migrationLock.publish(claim);
      return news;
    } catch (error) {
      if (!(error instanceof TransactionError)) throw error;
      throw new ServiceError("schema_refused", `nothing was changed: ${migrationLock.fences.hint}`);
    } finally {
      migrationLock.end(claim);
    }
  }

  /** @param notes are added to a refusal */
  async #run(
    command: OperatorCommand,
    isCutOff: boolean,
    notes: readonly string[] = [],
  ): Promise<readonly string[]> {
    const reply = await this.#options.net.call("operate", command, isCutOff);
    if (reply.type === "refused")
      throw new ServiceError("schema_refused", [this.#named(reply), ...notes].join("; "));
    this.#options.migrationLock.committed(reply.head ?? 0);
    await this.changed(reply.schema, reply.changed);
    return reply.news;
  }

  /** Records a new schema and waits until all API processes know it, so that a client that got its answer sees the new tables. */
  changed(schema: StoredSchema, isOther = true): Promise<void> {
    this.take(schema, isOther);
    return this.#options.settled();
  }

  /** Replaces a node's id in a refusal with its name and address, since the store knows other nodes only by their ids. */
  #named({ why, mentions = null }: Extract<MigrateReply, { type: "refused" }>): string {
    if (mentions === null) return why;
    const { id, text } = mentions;
    const member = this.#options.members.all().find(({ actorId }) => actorId?.startsWith(id));
    return member === undefined
      ? why
      : why.split(text).join(`node ${member.name} (${member.addr})`);
  }

  /** Answers a peer that plans a schema change and asks which live queries here it affects. */
  async answerLive({ peer, id, names }: Extract<NetReport, { type: "liveAsked" }>): Promise<void> {
    const { live, net } = this.#options;
    const wanted = new Set(names);
    // The live query process may have just exited, and its queries with it.
    const all = await live.list().catch((): readonly LiveInfo[] => []);
    const queries = all
      .filter(({ sql, listeners }) => listeners > 0 && namesAny(sql, wanted))
      .map((query) => ({ id: query.id, sql: query.sql }));
    net.send({ type: "liveAnswer", peer, id, queries });
  }
}

/**
 * If both sides of a partition copied the rows, a delete would end only the copy of its own side (TU10). Scripts pass
 * --allow-absent wherever some host is always away, so that does not waive the majority.
 * @throws ServiceError
 */
function refuseMinority(rows: string, held: HeldMigrationLock): void {
  const obstacle = obstacleTo({ converts: false, writes: true }, held, "minority");
  if (obstacle === null) return;
  const when =
    obstacle.kind === "undecided"
      ? "while members are absent that were committing a migration"
      : "without a majority, while members are absent";
  const why = `cannot copy ${rows} ${when}: ${describeAbsent(obstacle.members)}`;
  const way = "wait for them, or run patina members forget for hosts that are gone for good";
  throw new ServiceError("schema_refused", `${why}; ${way}`);
}

function absentRefusal(tables: readonly string[], absent: readonly Absentee[]): ServiceError {
  const why = `cannot convert or copy the rows of ${tables.join(", ")} while members are absent: ${describeAbsent(absent)}`;
  const way = "add --allow-absent, and they convert or list their own writes when they return";
  return new ServiceError("schema_refused", `${why}; to go on without them, ${way}`);
}

function uncountedRefusal(effects: readonly string[]): ServiceError {
  const way = "make a plan in each region, and then go ahead with --allow-destructive";
  return new ServiceError("schema_refused", [...effects, way].join("; "));
}

function absentNote(absent: readonly Absentee[]): string {
  return `absent members convert or list their own writes when they return: ${describeAbsent(absent)}`;
}

/** Restricts a command during which another node changed the schema, so that it cannot drop or undo that change by accident. */
function overtaken(command: OperatorCommand): OperatorCommand {
  if (command.type === "changeSchema")
    return { ...command, options: { ...command.options, destructive: false } };
  const why = "another node has changed the schema meanwhile; check it, and try again";
  throw new ServiceError("schema_refused", why);
}

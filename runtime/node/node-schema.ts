/**
 * Schema operations for operators and peers: plans and applies changes, and compares this node's schema with that of
 * each running peer.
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

export interface NodeSchemaOptions {
  readonly known: KnownSchema;
  /** Built-in schema sources. They are added to every schema that an operator gives, so that they are never dropped. */
  readonly builtIn: readonly SchemaSource[];
  readonly net: NetThread;
  readonly members: MemberList;
  readonly live: Pick<LiveProcess, "list">;
  /** This node's address; "" if it has none yet. */
  readonly address: () => string;
  /** Resolves when every API process knows the current schema. */
  readonly settled: () => Promise<void>;
  readonly log: Logger;
}

export class NodeSchema {
  readonly #options: NodeSchemaOptions;
  /** How the schemas of running peers differ from this node's. */
  readonly differences: SchemaWatch;

  constructor(options: NodeSchemaOptions) {
    this.#options = options;
    const { known, net, members, log } = options;
    this.differences = new SchemaWatch({
      own: () => sharedStatements(known.now.statements),
      ask: (peer) => net.call("askSchema", peer),
      hint: (peer) => void net.call("hintSchema", peer),
      peers: () => members.here(options.address()),
      nameOf: (peer) => members.node(address(peer))?.name ?? peer,
      isHere: (peer) => members.isHere(peer),
      isNew: (peer) => members.isNew(peer),
      log: (level, message, fields) => log[level](fields, message),
    });
  }

  /** Records the store's current schema. @param isOther whether it has changed */
  take(schema: Parameters<KnownSchema["take"]>[0], isOther: boolean): void {
    this.#options.known.take(schema);
    if (isOther) this.differences.ownChanged(performance.now());
  }

  /** Applies the node's own schema files, all or nothing. */
  async migrate(schema: readonly SchemaSource[]): Promise<MigrateReply> {
    const reply = await this.#options.net.call("migrate", schema);
    if (reply.type === "migrated") this.take(reply.schema, reply.changed);
    return reply;
  }

  /** @throws ServiceError */
  async plan(schema: readonly SchemaSource[]): Promise<SchemaPlan> {
    const { net, members } = this.#options;
    const reply = await net.call("planSchema", [...schema, ...this.#options.builtIn]);
    if (reply.type === "refused") throw new ServiceError("schema_refused", reply.why);
    const { plan } = reply;
    const { queries: found, silent } = await net.call("askLive", plan.touched);
    const all = members.all();
    const nameOf = (peer: string): string => all.find(({ addr }) => addr === peer)?.name ?? peer;
    const queries = found.map(({ peer, id, sql }) => ({ node: nameOf(peer), id, sql }));
    return { ...plan, elsewhere: { queries, silent: silent.map(nameOf) } };
  }

  /** @returns one line per change made @throws ServiceError */
  async operate(command: OperatorCommand): Promise<readonly string[]> {
    const { net, builtIn } = this.#options;
    const whole =
      command.type === "changeSchema"
        ? { ...command, schema: [...command.schema, ...builtIn] }
        : command;
    const reply = await net.call("operate", whole);
    if (reply.type === "refused") throw new ServiceError("schema_refused", this.#named(reply));
    await this.changed(reply.schema, reply.changed);
    return reply.news;
  }

  /** A client that got its answer must see the new tables, whichever process it reaches next. */
  changed(schema: Parameters<KnownSchema["take"]>[0], isOther = true): Promise<void> {
    this.take(schema, isOther);
    return this.#options.settled();
  }

  /** The store knows other nodes only by their ids. */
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
      .filter(({ sql }) => namesAny(sql, wanted))
      .map((query) => ({ id: query.id, sql: query.sql }));
    net.send({ type: "liveAnswer", peer, id, queries });
  }
}

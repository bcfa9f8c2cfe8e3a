/**
 * The node service as an API worker sees it. Queries are answered here, straight from the database. Everything else is
 * forwarded to the main process, which runs the node.
 */
import { InlineReader } from "../../engine/readers/inline-reader.ts";
import { KnownSchema } from "../../engine/readers/known-schema.ts";
import { ReaderPool } from "../../engine/readers/reader-pool.ts";
import {
  type ChangeFilter,
  type MemberInfo,
  type NodeService,
  type QueryRequest,
  type QueryResult,
  type SchemaInfo,
  ServiceError,
  type Statement,
  type TransactRequest,
  type TransactResult,
  type WholeResult,
} from "../../engine/service/node-service.ts";
import { AgreementCaller } from "../../engine/service/agreement-service.ts";
import { errorOf, type PlainError, resultOf } from "../../engine/service/result.ts";
import { Calls } from "../../base/process/rpc.ts";
import type { MainCalls, NodeFacts, SinkNumber, ToMain, ToWorker } from "./messages.ts";
import { RemoteLive } from "./remote-live.ts";
import { CurrentOverlay } from "../../engine/readers/overlay.ts";

/** A worker's readers are stopped after this much idle time, because there may be many workers. */
const readerIdleMs = 60_000;
/** A worker may always have this many readers, however many the others have. */
const minReaders = 2;

export class RemoteNode implements NodeService {
  readonly live: RemoteLive;
  readonly agreement = new AgreementCaller((question) => this.#send(question));
  readonly #calls = new Calls<MainCalls, PlainError>((call) => this.#send(call), errorOf);
  readonly #send: (message: ToMain) => void;
  readonly #overlay = new CurrentOverlay();
  readonly #inlineReader: InlineReader;
  readonly #schema: KnownSchema;
  readonly #readers: ReaderPool;
  readonly #members = new Map<string, MemberInfo>();
  readonly #memberListeners = new Set<(member: MemberInfo) => void>();
  readonly #traces = new Map<SinkNumber, (line: string) => void>();
  #lastSink = 0;
  #lastTicket = 0;
  #isStopping = false;
  #maxReaders = minReaders;
  actorId = "";
  unready: string | null = null;
  unreadable: string | null = null;
  clockOffSeconds: number | null = null;
  sheds = false;
  schemaDifferingPeers = 0;
  catalogFailure: string | null = null;

  constructor(path: string, send: (message: ToMain) => void) {
    this.#send = send;
    this.live = new RemoteLive(this.#calls, send, () => ++this.#lastSink);
    this.#inlineReader = new InlineReader(path, this.#overlay);
    this.#schema = new KnownSchema(this.#inlineReader);
    const maxReaders = (): number => this.#maxReaders;
    this.#readers = new ReaderPool({
      path,
      overlay: this.#overlay,
      idleMs: readerIdleMs,
      lastIdleMs: readerIdleMs,
      get maxReaders() {
        return maxReaders();
      },
    });
  }

  get readers(): ReaderPool {
    return this.#readers;
  }

  /** @returns false if the message is not for this class. */
  take(message: ToWorker): boolean {
    // The message may announce a commit, and a client that hears of it must be able to read it.
    this.#inlineReader.refresh();
    switch (message.type) {
      case "reply":
        this.#calls.take(message);
        return true;
      case "answer":
        this.agreement.answered(message);
        return true;
      case "deliver":
      case "end":
        this.live.take(message);
        return true;
      case "lines": {
        const onLine = this.#traces.get(message.sink);
        if (onLine !== undefined) for (const line of message.lines) onLine(line);
        return true;
      }
      case "readerTooLarge":
        this.#readers.endTooLarge(message.pid);
        return true;
      case "schema":
        this.#schema.take(message.schema);
        return true;
      case "overlay":
        this.#overlay.set(message.overlay);
        return true;
      case "facts":
        this.#applyFacts(message.facts);
        return true;
      case "member":
        this.#members.set(message.member.addr, message.member);
        for (const onLine of this.#memberListeners) onLine(message.member);
        return true;
      default:
        return false;
    }
  }

  #applyFacts({ members, group, ...facts }: NodeFacts): void {
    this.agreement.group = group;
    Object.assign(this, facts);
    this.#members.clear();
    for (const member of members) this.#members.set(member.addr, member);
  }

  /** @param elsewhere how many of the `most` readers the other processes have. */
  shareReaders(most: number, elsewhere: number): void {
    this.#maxReaders = Math.max(minReaders, most - elsewhere);
  }

  // Answered locally

  queryNow(statement: Statement, schemaVersion?: number): WholeResult | null {
    return this.#isStopping ? null : this.#inlineReader.query(statement, schemaVersion);
  }

  async query(request: QueryRequest): Promise<QueryResult> {
    if (this.#isStopping) throw new ServiceError("shutting_down", "the node is stopping");
    return await this.#schema.learning(this.#readers.query(request));
  }

  schema(): SchemaInfo {
    return this.#schema.now;
  }

  onSchema(changed: () => void): () => void {
    return this.#schema.on(changed);
  }

  members(): readonly MemberInfo[] {
    return [...this.#members.values()];
  }

  onMember(changed: (member: MemberInfo) => void): () => void {
    this.#memberListeners.add(changed);
    return () => this.#memberListeners.delete(changed);
  }

  close(): void {
    this.#isStopping = true;
    this.#readers.close();
    this.#inlineReader.close();
  }

  // Forwarded to the main process

  readonly awaitReadable = this.#calls.method("awaitReadable");
  readonly waitApplied = this.#calls.method("waitApplied");
  readonly waitPeers = this.#calls.method("waitPeers");
  readonly status = this.#calls.method("status");
  readonly metrics = this.#calls.method("metrics");
  readonly planSchema = this.#calls.method("planSchema");
  readonly actorNames = this.#calls.method("actorNames");
  readonly origins = this.#calls.method("origins");
  readonly awaitedMembers = this.#calls.method("awaitedMembers");
  readonly askMembers = this.#calls.method("askMembers") as NodeService["askMembers"];
  readonly forgetMember = this.#calls.method("forgetMember");
  readonly terminateSession = this.#calls.method("terminateSession");
  readonly purge = this.#calls.method("purge");
  readonly revokeMember = this.#calls.method("revokeMember");
  readonly decrees = this.#calls.method("decrees");
  readonly leave = this.#calls.method("leave");
  readonly operate = this.#calls.method("operate");
  readonly changeCatalog = this.#calls.method("changeCatalog");
  readonly orderAgreement = this.#calls.method("orderAgreement");
  readonly backup = this.#calls.method("backup");
  readonly reload = this.#calls.method("reload");

  async transact({ withdrawal, ...request }: TransactRequest): Promise<TransactResult> {
    const ticket = ++this.#lastTicket;
    const answered = this.#calls.call("transact", request, ticket);
    if (withdrawal !== undefined) {
      withdrawal.withdrawn = () =>
        this.#send({ type: "withdraw", ticket, interrupts: withdrawal.interrupts === true });
      if (withdrawal.why !== null) withdrawal.withdrawn();
    }
    const { result, actorId } = await answered;
    // The returned version belongs to this actor, which may have changed.
    this.actorId = actorId;
    const outcome = resultOf(result);
    if (outcome.type === "failed") this.#schema.learnFrom(outcome.error);
    return outcome;
  }

  async renew(): Promise<void> {
    this.#applyFacts(await this.#calls.call("facts"));
  }

  onTrace(line: (line: string) => void, planes: ReadonlySet<string> | null): () => void {
    const sink = ++this.#lastSink;
    this.#traces.set(sink, line);
    this.#send({ type: "trace", sink, planes });
    return () => {
      if (this.#traces.delete(sink)) this.#send({ type: "stop", sink });
    };
  }

  /** Only the live query code watches table changes, and it runs in the main process. */
  onChange(_changed: Parameters<NodeService["onChange"]>[0], _wish?: ChangeFilter): () => void {
    throw new Error("onChange is available only in the main process");
  }
}

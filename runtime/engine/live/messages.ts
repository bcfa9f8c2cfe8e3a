/**
 * Messages between the main thread and the live query process. Both sides rely on their order: a listener (a subscribed client)
 * that has caught up (`joined`) misses no later broadcast of changes.
 */
import type { LiveRoom } from "../config/memory.ts";
import type { LiveEvent, LiveInfo, LiveRequest, LiveStart } from "../service/live.ts";
import type { LiveChange } from "../../client/wire/live-row.ts";
import type { TableChange } from "../service/node-service.ts";
import type { PlainError } from "../service/result.ts";
import type { Begun } from "./host/stuck-query.ts";
import type { Call, Reply } from "../../base/process/rpc.ts";
import type { Overlay } from "../readers/overlay.ts";

export interface LiveOptions {
  /** The database file. */
  readonly path: string;
  /** The path of the subscription log. If null, subscriptions are lost when the process exits. */
  readonly logPath: string | null;
  /** How long changes are kept, and how long a subscription outlives its last listener. */
  readonly keepMs: number;
  /** The approximate size limit of the log. */
  readonly logBytes: number;
  /** The hashes of the queries that once blocked the process. They run in reader processes. */
  readonly slow: readonly string[] | "all";
  readonly room: LiveRoom;
  /** The subscriptions whose clients are about to rejoin. */
  readonly awaited: readonly string[];
  /** Whether the previous process was killed for its memory. */
  readonly wasTooLarge: boolean;
}

export type ActorVersions = Readonly<Record<string, number>>;

/** For each subscription, by id, the change after which its stored rows are current. */
export type Renewed = ReadonlyMap<string, number>;

/** Asks for the next page of a listener that has not caught up. @param after its last change, if it has one. */
export type PageRequest = readonly [listener: number, after: number | null];

export interface Following {
  readonly subscription: number;
  readonly id: string;
  readonly hash: string;
  /** The subscription's last change so far. */
  readonly change: number;
}

export interface LiveCalls {
  /** @param asked a string is the id of an existing subscription */
  follow(listener: number, asked: LiveRequest | string, start: LiveStart): Promise<Following>;
  find(id: string): LiveRequest | null;
  list(): readonly LiveInfo[];
  /** The two steps that remove purged values from the log (`erase-log.ts`): store the current rows, then delete older changes. */
  renewRows(): Promise<Renewed>;
  eraseChanges(renewed: Renewed): Promise<void>;
  ping(): void;
  close(): void;
}

export type LiveCommand =
  | { readonly type: "open"; readonly options: LiveOptions }
  /** Tables or views have changed. */
  | { readonly type: "schema" }
  | { readonly type: "overlay"; readonly overlay: Overlay | null }
  | Call<LiveCalls>
  | { readonly type: "read"; readonly reads: readonly PageRequest[] }
  /** May also come before the answer to `follow`, which is then a failure. */
  | { readonly type: "leave"; readonly listener: number }
  | {
      readonly type: "changed";
      readonly changes: readonly TableChange[] | null;
      /** For each actor that has advanced, the version up to which all its writes are in the database. */
      readonly versions: ActorVersions;
      /** The number of the last commit that this report covers, if known (`NodeService.onChange`). */
      readonly commit: number | null;
    }
  /** The memory guard is killing this reader process, which may be one of the engine's. */
  | { readonly type: "readerTooLarge"; readonly pid: number };

export type LiveAnswer =
  | Reply<PlainError>
  /** `joined`: the listeners have everything up to that change, and receive broadcasts from now on. */
  | {
      readonly type: "page";
      readonly listeners: readonly number[];
      /** All tables that the subscription has ever read, for checking the listeners' rights. */
      readonly shown: readonly string[];
      readonly events: readonly LiveEvent[];
      readonly joined: number | null;
    }
  /** The result of one run, for all listeners that have joined. */
  | {
      readonly type: "changes";
      readonly subscription: number;
      readonly changes: readonly LiveChange[];
      /** Versions newly reflected in the rows; null if no listener wants them, or more changes of this run follow. */
      readonly versions: ActorVersions | null;
    }
  /** The changes that follow come from a table that the subscription has not read before. */
  | { readonly type: "shown"; readonly subscription: number; readonly shown: readonly string[] }
  /** Ends one listener. */
  | { readonly type: "ended"; readonly listener: number; readonly error: PlainError }
  /** A subscription cannot continue. Its clients may not have rejoined yet, so it is named by its id. */
  | {
      readonly type: "over";
      readonly id: string;
      readonly sql: string;
      readonly error: PlainError;
    }
  | {
      readonly type: "tables";
      /** The tables to watch for changes, in lower case; null for all. */
      readonly tables: readonly string[] | null;
      /** For each table, the columns whose values before a write must be reported too. */
      readonly former: readonly (readonly [table: string, columns: readonly string[]])[];
    }
  /** The process is starting this subscription's query, which may take long. */
  | ({ readonly type: "begun" } & Begun)
  /** The number of subscriptions has changed. */
  | { readonly type: "count"; readonly subscriptions: number };

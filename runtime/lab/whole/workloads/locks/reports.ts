/** What the client programs of the simulated workload `locks` report to its checker. */

export type LockName = "job" | "lease" | "semaphore" | "contested" | "failover";

export type HoldEvent =
  /** The client has got the lock. `askedAgoMs` is the time since it sent its session's last renewal, or an earlier request. */
  | {
      readonly is: "granted";
      readonly lock: LockName;
      readonly way: string;
      /** The fencing token. */
      readonly token: number;
      readonly askedAgoMs: number;
      /** How long the lock stays taken after that request, unless it is released. */
      readonly lastsMs: number;
    }
  | { readonly is: "renewed"; readonly askedAgoMs: number }
  /** The lock's rows in the table `lock_ledger`, to which each holder adds one. */
  | { readonly is: "read"; readonly entries: readonly string[] }
  /** Its own entry is acknowledged, by one of these nodes. */
  | { readonly is: "wrote"; readonly at: readonly string[] }
  /** The client, which renews by itself, still counts the lock as held. */
  | { readonly is: "held" }
  | { readonly is: "releasing" }
  /** A read of the lock's key has shown another holder, or none. */
  | { readonly is: "not shown" };

export type LocksReport =
  | ({ readonly hold: string } & HoldEvent)
  /** A session was found to have ended, this long after its last acknowledged renewal was sent. */
  | { readonly session: string; readonly endedAfterMs: number; readonly lastsMs: number }
  | { readonly request: string; readonly sort: string }
  /** @param trouble null if the request has succeeded */
  | { readonly request: string; readonly trouble: string | null };

/** What the client of the workload `session-locks` reports of each job: a read and an insert under a PostgreSQL lock. */

export type Guard = "advisory" | "row" | "table" | "serializable";

export type JobEvent =
  /** The job has asked for its lock. `way` is the SQL with which it did so. */
  | { readonly is: "asked"; readonly guard: Guard; readonly way: string }
  /** The job has got its lock. `counted` is the number of entries, if the locking statement itself has returned it. */
  | { readonly is: "granted"; readonly counted?: number }
  /** The entries that it has read, which earlier jobs have inserted under the same guard (kind of lock). */
  | { readonly is: "read"; readonly entries: readonly string[] }
  /** It is about to send the statement that commits its own entry. */
  | { readonly is: "committing" }
  | { readonly is: "committed" };

export type JobReport = { readonly job: string } & JobEvent;

/**
 * The types of the API's JSON answers. The compiler checks the handlers against them, and `npm run docs:schemas` turns
 * them, with their docstrings, into `answers.json` for the OpenAPI document.
 *
 * Unlike requests, answers are not described in Valibot: nothing validates them, and the client's package publishes
 * their types without depending on any library.
 */
import type { Transacted } from "../../../client/client.ts";
import type { DecreesAnswer } from "../../../client/wire/decrees.ts";
import type { HistoryAnswer } from "../../../client/wire/history.ts";
import type { Integer } from "../../../client/wire/json-types.ts";
import type { LockState } from "../../../client/wire/locks.ts";
import type * as wire from "../../../client/wire/node-status.ts";
import type { RevertAnswer } from "../../../client/wire/revert.ts";
import type { RevokeAnswer } from "../../../client/wire/revocation.ts";
import type { TokenUseList } from "../../../client/wire/token-uses.ts";
import type { RowDiagnosis, ServiceDiagnosis } from "../../../client/wire/why.ts";
import type { Handler } from "../api-context.ts";
import type { ErrorBody } from "../api-error.ts";

/** A handler that returns this answer, or sends its response itself. */
export type Answering<Name extends keyof Answers> = Handler<Answers[Name] | void>;

/** By their names in the OpenAPI document. */
export interface Answers {
  AbsentMembers: readonly wire.AbsentMember[];
  Agreement: wire.AgreementStatus;
  Backup: { readonly path: string };
  Changes: { readonly changes: readonly string[] };
  Committed: Transacted;
  Decrees: DecreesAnswer;
  Diagnosis: RowDiagnosis | ServiceDiagnosis;
  Error: ErrorBody;
  Forgotten: { readonly forgotten: readonly string[] };
  Health: { readonly response: Health };
  History: HistoryAnswer;
  LeftOut: { readonly failed: readonly { readonly id: Integer; readonly error: string }[] };
  LockReleased: object;
  LockSession: { readonly session: string };
  LockState: LockState;
  Members: readonly wire.Member[];
  Origins: { readonly origins: readonly wire.ValueOrigin[] };
  Purge: wire.PurgeReport;
  Revert: RevertAnswer;
  Revocation: RevokeAnswer;
  RolledBack: RolledBack | ErrorBody;
  Schema: { readonly statements: readonly string[] };
  SchemaDraft: wire.SchemaPlan & { readonly files: readonly wire.SchemaFile[] };
  SchemaPlan: wire.SchemaPlan;
  Status: wire.Status;
  Subscriptions: readonly wire.Followed[];
  Tables: wire.TableList;
  TableStats: { readonly total_row_count: Integer; readonly invalid_tables: readonly string[] };
  TextParameters: { readonly text: readonly Integer[] };
  TokenUses: TokenUseList;
}

interface Health extends Pick<wire.Status, "gaps" | "p99_lag" | "queue_size"> {
  readonly members: Integer;
}

interface RolledBack extends Pick<Transacted, "time" | "actor_id"> {
  readonly results: readonly (ErrorBody & { readonly statement?: Integer })[];
  readonly version: null;
}

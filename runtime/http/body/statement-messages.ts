/** Messages between the API and the thread that parses long bodies (`statement-reader.ts`). */
import type { PlainError } from "../../service/result.ts";
import type { Statement } from "../../service/node-service.ts";

export interface BodyToRead {
  readonly id: number;
  readonly body: Uint8Array;
  /** Whether the body is a list of statements rather than a single one. */
  readonly list: boolean;
}

/** Statements come in several `some` messages, so that no single message blocks the receiver for long. */
export type BodyRead =
  | { readonly type: "some"; readonly id: number; readonly statements: readonly Statement[] }
  | { readonly type: "done"; readonly id: number }
  | { readonly type: "failed"; readonly id: number; readonly error: PlainError };

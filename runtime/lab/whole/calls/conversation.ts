/** The interface of the parsers that turn a simulated program's traffic into calls and answers, for the history checker. */
import type { Answer, Call } from "../../../../sim/module/api.ts";

export interface Asked
  extends Pick<Call, "op" | "statements" | "options" | "data" | "route" | "idempotencyKey"> {
  /** Whether it can change anything for good, so that its outcome is unknown if the answer is lost. */
  readonly mayCommit: boolean;
  /** What tells it from other calls with the same text, such as the write that a `COMMIT` ends. */
  readonly context?: string;
}

/** The login of a PostgreSQL session, or a connection that fails before its first call. */
export const connecting: Asked = {
  op: "request",
  route: "connect",
  statements: [],
  options: { readOnly: true },
  mayCommit: false,
};

/** What the node has sent for a call: its answer, further lines of its stream, or the reason why that stream has ended. */
export type Heard =
  /** `opensStream`: further lines follow. `isNew`: `sent` did not return this call, as when a statement fails to be prepared. */
  | {
      readonly asked: Asked;
      readonly answer: Answer;
      readonly opensStream?: boolean;
      readonly isNew?: boolean;
    }
  | { readonly asked: Asked; readonly lines: readonly string[] }
  | { readonly asked: Asked; readonly end: string };

/** Both methods throw if the bytes are not of the protocol. */
export interface Conversation {
  /** Returns the calls that these bytes of the client complete. */
  sent(bytes: Buffer): Asked[];
  received(bytes: Buffer): Heard[];
}

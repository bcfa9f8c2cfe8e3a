/** What front ends know of agreement. It checks no rights. */
import type { Command, Result } from "../../../core/agreement/commands.ts";
import type { Group } from "../../../core/agreement/state.ts";
import type { Address } from "../../../core/base/ids.ts";

export interface AskOptions {
  /** Cancels the request, which then rejects with the signal's reason. A write may still take effect. */
  readonly signal?: AbortSignal | undefined;
  /** The node of a `NodeCommand`; by default this one. */
  readonly to?: Address | undefined;
}

export interface AgreementApi {
  /** The newest group that this node knows. In an API worker it may be a second old. */
  readonly group: Group | null;
  /** Indexes and times must be safe whole numbers, not negative. */
  ask(command: Command, options?: AskOptions): Promise<Result>;
}

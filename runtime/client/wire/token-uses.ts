/** The answer of `GET /v1/tokens/uses`. */
import type { IsoTime } from "./json-types.ts";

/** When each API token was last used, on any member. */
export interface TokenUseList {
  /** A token of which no member has recorded a use is left out. */
  readonly uses: readonly {
    readonly name: string;
    readonly hash: string;
    readonly last_used: IsoTime;
    /** The member on which it was used then. */
    readonly node: string;
  }[];
  /** The members whose uses are missing. The `reason` is `older` for one whose release records none. */
  readonly unanswered: readonly {
    readonly node: string;
    readonly reason: string;
    readonly message: string;
  }[];
}

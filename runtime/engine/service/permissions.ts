/** Decides what a caller may do, by the current tokens and schema rather than those at the time of authentication. */
import { foldCase } from "../../../core/schema/parse-schema.ts";
import {
  type Authenticator,
  operator as operatorPrincipal,
  type Principal,
} from "../rights/authenticator.ts";
import type { Inspections } from "../rights/inspections.ts";
import type { Inspected } from "../rights/inspector-messages.ts";
import { whyDenied } from "../rights/rights.ts";
import type { Inspection } from "../rights/sql-inspector.ts";
import { hashToken } from "../rights/token.ts";
import { whyDead } from "../store/schema/dead-references.ts";
import { hints } from "./hints.ts";
import { ServiceError, type Statement } from "./node-service.ts";

export interface Caller {
  /** The principal at the time of authentication; null if the request was not authenticated. */
  readonly principal: Principal | null;
  readonly token: string | null;
  /** The token's hash, if the caller proved to hold the token without sending it. */
  readonly hash?: string;
}

/** The local operator, whom the operating system has authorized. May do everything, whatever the tokens. */
export const operator: Caller = { principal: operatorPrincipal, token: null };

/** `open`: anyone. `token`: any valid token. `reader`: a token that may read every table. */
export type Access = "open" | "token" | "reader" | "admin";

export interface Permitted {
  readonly inspection: Extract<Inspection, { readonly type: "statement" | "opaque" }>;
  /** Whether the statement is quick enough to prepare on a thread that serves other requests. */
  readonly prompt: boolean;
  /** Like `prompt`, but by the more generous limit that applies to live queries. */
  readonly moderate?: boolean | undefined;
}

/** Statements of streams may come by the thousand, so they take turns with the same token's requests. */
type Purpose = "request" | "stream";

/** Inspect the client's original text so that SQLite's errors quote it, unless it is longer than this: that is slow. */
const maxQuotedLength = 4096;

export class Permissions {
  readonly #tokens: Authenticator;
  readonly #inspections: Inspections;
  readonly #denied: () => void;

  /** @param denied called for each statement that is refused for lack of permission */
  constructor(tokens: Authenticator, inspections: Inspections, denied: () => void) {
    this.#tokens = tokens;
    this.#inspections = inspections;
    this.#denied = denied;
  }

  /** Who the caller is by the tokens that are valid now. @throws ServiceError */
  principalOf({ principal, token, hash }: Caller): Principal {
    if (principal === null) throw new ServiceError("internal", "a request without a caller");
    if (this.#tokens.isCurrent(principal)) return principal;
    const now = hash === undefined ? this.#tokens.authenticate(token) : this.#tokens.byHash(hash);
    if (now !== null) return now;
    const why = this.#tokens.whyExpired(hash ?? hashToken(token ?? ""));
    throw new ServiceError("unauthorized", why ?? "the token was revoked");
  }

  /**
   * Inspects a statement and checks that the caller may run it. Synchronous if the statement is already known.
   * @throws ServiceError
   */
  statement(
    caller: Caller,
    { sql, original }: Statement,
    purpose: Purpose = "request",
  ): Permitted | Promise<Permitted> {
    const { name } = this.principalOf(caller);
    const who = purpose === "request" ? name : `${purpose} of ${name}`;
    const text = original !== undefined && original.length <= maxQuotedLength ? original : sql;
    return afterwards(this.#inspections.inspect(text, who), (found) =>
      this.#permitted(caller, text, found),
    );
  }

  /** As `statement`, for one that must only read. @throws ServiceError */
  read(caller: Caller, statement: Statement, purpose?: Purpose): Permitted | Promise<Permitted> {
    return afterwards(this.statement(caller, statement, purpose), (permitted) => {
      const { inspection } = permitted;
      if (!inspection.readonly) {
        throw new ServiceError("not_readonly", "statement is not readonly", {
          hint: hints.useTransaction,
        });
      }
      if (inspection.type === "statement" && inspection.savepoint) {
        throw new ServiceError("refused", "savepoints are not allowed in a query", {
          hint: hints.useTransaction,
        });
      }
      return permitted;
    });
  }

  #permitted(caller: Caller, text: string, { inspection, prompt, moderate }: Inspected): Permitted {
    // Tokens may have changed meanwhile.
    const principal = this.principalOf(caller);
    switch (inspection.type) {
      case "error":
        throw new ServiceError("sql", inspection.message, {
          sqlite: "SQLITE_ERROR",
          hint: deadHint(inspection.message, text),
        });
      case "refused":
        throw new ServiceError("refused", inspection.why, { hint: inspection.hint });
    }
    this.#refuseDenied(principal, inspection);
    return { inspection, prompt, moderate };
  }

  /** @throws ServiceError if the caller may not read one of the tables */
  tables(caller: Caller, reads: readonly string[]): void {
    const query = {
      type: "statement",
      readonly: true,
      reads,
      writes: [],
      savepoint: false,
    } as const;
    this.#refuseDenied(this.principalOf(caller), query);
  }

  #refuseDenied(principal: Principal, inspection: Inspection): void {
    const denial = whyDenied(principal, inspection);
    if (denial === null) return;
    this.#denied();
    throw new ServiceError("forbidden", denial.why, { hint: denial.hint });
  }

  /** @throws ServiceError if the caller lacks this access */
  access(caller: Caller, access: Access): void {
    if (access === "open") return;
    const why = whyNoAccess(this.principalOf(caller), access);
    if (why !== null) throw why;
  }
}

/**
 * Like `then`, but synchronous for a plain value. Small requests take a fifth longer if every step awaits a promise.
 */
export function afterwards<T, U>(
  value: T | Promise<T>,
  then: (value: T) => U | Promise<U>,
): U | Promise<U> {
  return value instanceof Promise ? value.then(then) : then(value);
}

export function whyNoAccess(principal: Principal, access: Access): ServiceError | null {
  if (principal.admin || access === "token" || access === "open") return null;
  if (access === "reader" && principal.read.has("*")) return null;
  const needed = access === "admin" ? "admin = true" : 'read = ["*"]';
  return new ServiceError("forbidden", `permission denied for token "${principal.name ?? ""}"`, {
    hint: `this request needs a token with ${needed}`,
  });
}

/** A missing table that the statement does not name comes from a foreign key. Only then does the hint apply. */
function deadHint(message: string, sql: string): string | null {
  const missing = /^no such table: main\.(.+)$/s.exec(message)?.[1];
  if (missing !== undefined && foldCase(sql).includes(foldCase(missing))) return null;
  return whyDead(message);
}

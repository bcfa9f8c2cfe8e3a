/** The messages between the PostgreSQL front end and the child process that answers queries of the system catalogs. */
import type { Principal } from "../../../engine/rights/authenticator.ts";
import type { ErrorFields } from "../errors.ts";

/** The client that asks, with the names that it gave when it connected. */
export interface Who {
  readonly user: string;
  readonly database: string;
  readonly principal: Principal;
  readonly session: CatalogSession;
  readonly hideCatalog?: boolean;
  /** The schema as its transaction has changed it, if it has. */
  readonly schema?: readonly string[] | undefined;
}

interface CatalogSession {
  readonly processId: number;
  /** When the client's transaction began, which now() returns. */
  readonly now: Date;
  /** The session's settings, for current_setting(), by name in lower case. */
  readonly settings: Readonly<Record<string, string | null>>;
}

export interface CatalogField {
  readonly name: string;
  readonly oid: number;
  readonly length: number;
  readonly modifier: number;
}

/** A Parse and a Bind message. */
export interface CatalogRequest {
  readonly sql: string;
  readonly parameterOids: readonly number[];
  readonly parameterFormats: readonly number[];
  readonly values: readonly (Buffer | null)[];
  readonly resultFormats: readonly number[];
}

export type CatalogQuestion = CatalogRequest | Pick<CatalogRequest, "sql" | "parameterOids">;

export interface CatalogAnswer {
  parameters: number[];
  fields: CatalogField[];
  /** In the formats that were asked for. */
  rows: (Buffer | null)[][];
  tag: string;
}

export interface CatalogFailure {
  readonly code: string;
  readonly message: string;
  readonly fields: ErrorFields;
}

export interface CatalogCalls {
  /** Writes an empty database to the file. @returns why that failed; null if it did not */
  create(image: string): Promise<string | null>;
  /** Loads the empty database unless it is loaded, and gives it this schema. @returns why that failed; null if it did not */
  open(image: string, statements: readonly string[]): Promise<string | null>;
  /** Describes the statement and, if there are values, runs it. */
  ask(question: CatalogQuestion, who: Who): Promise<CatalogAnswer | CatalogFailure>;
}

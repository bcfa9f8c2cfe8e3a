/** Messages to and from the inspector process. Each `inspect` gets both answers: `begun`, then `found`. */
import type { Inspection } from "./sql-inspector.ts";

export type InspectorCommand =
  | { readonly type: "schema"; readonly statements: readonly string[] }
  | { readonly type: "inspect"; readonly sql: string; readonly texts: boolean };

export type InspectorAnswer =
  /** The process has started on the statement. */
  { readonly type: "begun" } | { readonly type: "found"; readonly found: Inspected };

export interface Inspected {
  readonly inspection: Inspection;
  /** Whether SQLite prepared it quickly, and so will again. */
  readonly prompt: boolean;
  /** The variables stored in or compared with TEXT columns (`../analysis/text-variables.ts`), if requested. */
  readonly texts?: readonly number[] | undefined;
}

/** Describes where a trace comes from, in enough detail for a deep link to load it again. */

export type Source =
  /** A file that was dropped or chosen: a link can only name it. */
  | { readonly type: "file"; readonly name: string }
  | { readonly type: "url"; readonly url: string }
  /** A continuous stream: a node's /v1/trace, or a comma-separated list of them. */
  | {
      readonly type: "live";
      readonly url: string;
      /** How many of the latest events are kept; null for the default. */
      readonly keep: number | null;
    }
  /** Embedded in this very page. */
  | { readonly type: "embedded" }
  /** Run here, in a worker. `scenario`: a built-in name, or a scenario file as an object. */
  | {
      readonly type: "run";
      readonly scenario: string | Readonly<Record<string, unknown>>;
      readonly seed: string;
      /** Null for the scenario's own number. */
      readonly nodes: number | null;
    };

/** The formats in which a workload's judge (its checker) configures its simulated client programs, and gets their reports. */

/** A program gets this as JSON, in its environment. */
export interface Briefing {
  readonly host: {
    readonly name: string;
    readonly n: number;
    /** Rises with each start of the host's node. */
    readonly boot: number;
    readonly token: string;
    /** The names of the hosts that the run has begun with. */
    readonly peers: readonly string[];
  };
  /** The API tokens of those hosts, by name. */
  readonly tokens: Readonly<Record<string, string | null>>;
  readonly argument: unknown;
}

export const briefingVariable = "APPLICATION";

/** A line of standard output that begins with this is a report in JSON, as in RFC 7464. */
export const reportMark = "\u001e";

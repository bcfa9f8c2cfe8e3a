/** What it costs a node to learn which versions it lacks. */
import { experiment, type Size, withSeeds } from "../framework/experiment.ts";
import { markdownTable } from "../framework/page.ts";
import { readable } from "../../runtime/lab/plot/axes.ts";
import { type Estimate, estimate } from "../../runtime/lab/plot/statistics.ts";
import { claims } from "./claims.ts";
import { allVersions, makeBooks, type Pattern } from "./holdings.ts";
import { digests, rangeReconciliation, versionRanges } from "./methods.ts";
import { plot } from "./plot.ts";

export type Cell = Readonly<{
  pattern: Pattern;
  actors: number;
  differences: number;
  seed: string;
}>;

export const methods = ["ranges", "digests", "reconciliation"] as const;
export type Method = (typeof methods)[number];

export type Row = Readonly<Record<`${Method}Bytes` | `${Method}Trips`, number>>;

export interface Line extends Omit<Cell, "seed"> {
  readonly runs: number;
  readonly bytes: Readonly<Record<Method, Estimate>>;
  /** Medians; they hardly depend on the seed. */
  readonly trips: Readonly<Record<Method, number>>;
}

export interface Summary {
  readonly lines: readonly Line[];
}

function cells(size: Size, seed: string): Cell[] {
  const full = size === "full";
  const actorCounts = full ? [10, 100, 1000, 10_000] : [10, 1000];
  const counts = full ? [0, 10, 100, 1000, 10_000, 100_000] : [0, 10, 1000];
  const settings = (["tail", "holes"] as const).flatMap((pattern) =>
    actorCounts.flatMap((actors) =>
      counts.map((differences) => ({ pattern, actors, differences })),
    ),
  );
  return withSeeds(settings, seed, () => (full ? 9 : 1));
}

function runCell({ pattern, actors, differences, seed }: Cell): Row {
  const books = makeBooks(actors, differences, pattern, seed);
  const [ranges, digest, reconciliation] = [
    versionRanges(books),
    digests(books),
    rangeReconciliation(books, allVersions),
  ];
  return {
    rangesBytes: ranges.bytes,
    rangesTrips: ranges.roundTrips,
    digestsBytes: digest.bytes,
    digestsTrips: digest.roundTrips,
    reconciliationBytes: reconciliation.bytes,
    reconciliationTrips: reconciliation.roundTrips,
  };
}

function summarise(rows: readonly (Cell & Row)[]): Summary {
  const groups = Map.groupBy(
    rows,
    ({ pattern, actors, differences }) => `${pattern}/${actors}/${differences}`,
  );
  const lines = Array.from(groups.values(), (group): Line => {
    const { pattern, actors, differences } = group[0] as Cell;
    const of = (key: keyof Row): Estimate => estimate(group.map((row) => row[key]));
    return {
      pattern,
      actors,
      differences,
      runs: group.length,
      bytes: {
        ranges: of("rangesBytes"),
        digests: of("digestsBytes"),
        reconciliation: of("reconciliationBytes"),
      },
      trips: {
        ranges: of("rangesTrips").median,
        digests: of("digestsTrips").median,
        reconciliation: of("reconciliationTrips").median,
      },
    };
  });
  return { lines };
}

function values({ lines }: Summary): Record<string, string> {
  const table = markdownTable([
    [
      "pattern, actors",
      "differences",
      "full ranges, bytes",
      "digests, bytes",
      "reconciliation, bytes",
      "round trips",
    ],
    ...lines.map(({ pattern, actors, differences, bytes, trips }) => [
      `${pattern}, ${actors.toLocaleString("en")}`,
      differences.toLocaleString("en"),
      ...methods.map((method) => interval(bytes[method])),
      methods.map((method) => trips[method]).join(" · "),
    ]),
  ]);
  return { table, seeds: String(lines[0]?.runs) };
}

function interval({ median, low, high }: Estimate): string {
  const [from, to] = [readable(low), readable(high)];
  return from === to ? readable(median) : `${readable(median)} (${from}–${to})`;
}

export default experiment<Cell, Row, Summary>({
  name: "06-anti-entropy",
  title: "Anti-entropy",
  question:
    "How many bytes does a node need to learn which versions it lacks, by version ranges, digests and range-based reconciliation?",
  measured: [],
  profiles: [],
  spotChecks: [
    { pattern: "tail", actors: 100, differences: 100 },
    { pattern: "holes", actors: 1000, differences: 10 },
  ],
  cells,
  runCell,
  summarise,
  claims,
  plot,
  values,
});

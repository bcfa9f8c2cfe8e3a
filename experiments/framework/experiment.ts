/**
 * What an experiment is: a question, a list of cells (one setting of its parameters with one seed
 * each), what is measured in a cell, and how the measurements of all cells are summed up, judged
 * and drawn. A cell is pure: its row depends on the cell alone, never on the machine, the order of
 * the cells, or who runs them (but for columns named in `measured`).
 */
import type { Profile } from "../../core/node/config.ts";
import type { Claim } from "./claim.ts";

export type Scalar = number | string | boolean | null;
/** One line of a table: flat, so that it is a line of CSV too. */
export type Flat = Readonly<Record<string, Scalar>>;

/** `quick`: smaller and with fewer seeds, for tests; its figures are not the published ones. */
export type Size = "full" | "quick";

export interface Experiment<
  Cell extends Flat = Flat,
  Row extends Flat = Flat,
  Summary extends object = object,
> {
  /** The name of its folder, such as `01-failure-detection`. */
  readonly name: string;
  readonly title: string;
  /** One sentence for lists. */
  readonly question: string;
  /** Columns of a row that clocks and machines decide, not the seed. With any, cells run one after another unless told otherwise. */
  readonly measured: readonly string[];
  /** The profiles that time its nodes' membership; none if it runs no nodes. */
  readonly profiles: readonly Profile[];
  /**
   * Cheap cells that a test recomputes, to find out that the published rows are stale. Each entry stands for the first
   * cell with those values, whose whole row must follow from its seed.
   */
  readonly spotChecks: readonly Partial<Cell>[];
  /** Whether the cell leaves the machine nearly idle. By default such cells run side by side, after the others. */
  mostlyWaits?(cell: Cell): boolean;
  /**
   * In the order in which results list them. Putting long ones first keeps all threads busy to the
   * end.
   */
  cells(size: Size, seed: string): readonly Cell[];
  /** A cell's duration relative to the others, for estimating the time left; 1 by default. */
  weight?(cell: Cell): number;
  /** May await child processes; its own computation runs synchronously. */
  runCell(cell: Cell): Row | Promise<Row>;
  summarise(rows: readonly (Cell & Row)[]): Summary;
  /** What can be judged at this size. */
  claims(summary: Summary, size: Size): readonly Claim[];
  /** One SVG document. */
  plot(summary: Summary): string;
  /** The values for the placeholders of the page's template, by name. */
  values(summary: Summary): Readonly<Record<string, string>>;
}

/**
 * Erases an experiment's type parameters, for code that handles all experiments alike. This is safe
 * because cells only pass from `cells` to `runCell`, and summaries from `summarise` to the other
 * methods.
 */
export function experiment<Cell extends Flat, Row extends Flat, Summary extends object>(
  definition: Experiment<Cell, Row, Summary>,
): Experiment {
  return definition as unknown as Experiment;
}

/** The seed of the n-th repetition, from 1. */
export function seedOf(seed: string, n: number): string {
  return `${seed}/${n}`;
}

/** Every combination of `parameters` with the given number of seeds. */
export function withSeeds<Parameters extends Flat>(
  parameters: readonly Parameters[],
  seed: string,
  seeds: (parameters: Parameters) => number,
): (Parameters & { readonly seed: string })[] {
  return parameters.flatMap((each) =>
    Array.from({ length: seeds(each) }, (_, i) => ({ ...each, seed: seedOf(seed, i + 1) })),
  );
}

/** The figures of the systems side by side, with ratios. */
import { formatTable } from "../../../runtime/cli/common/table.ts";

/** In the order of the table. */
const labels = {
  routesMedian: "a change reaches a live query of all routes: median, ms",
  routesWorst: "a change reaches a live query of all routes: worst, ms",
  busyMedian: "the same while all cores are busy: median, ms",
  busyWorst: "the same while all cores are busy: worst, ms",
  joinsMedian: "the same routes by joins, without the view: median, ms",
  joinsWorst: "the same routes by joins, without the view: worst, ms",
  baseCores: "cores without live queries",
  smallCores: "cores that 100 live queries of small services add",
  smallMedian: "a change reaches one of those: median, ms",
  restart: "a restart, until DNS answers, s",
  newHost: "a new host, until DNS answers, s",
  memory: "private memory after a restart, MB",
  idleMemory: "the same once the host is idle, MB",
} as const;

type Row = keyof typeof labels;

export interface Figure {
  readonly row: Row;
  readonly value: number;
  /** The wait ended before the true value was known. */
  readonly isLowerBound?: boolean;
}

export interface Column {
  readonly name: string;
  readonly figures: readonly Figure[];
}

export function lineOf(figure: Figure): string {
  return `${labels[figure.row]}: ${shown(figure)}`;
}

/** Ratios compare the first column with each of the others. */
export function tableOf(title: string, own: Column, others: readonly Column[]): string[] {
  const head = [title, own.name, ...others.flatMap(({ name }) => [name, "ratio"])];
  const rows = (Object.keys(labels) as Row[]).flatMap((row) => {
    const [first, ...rest] = [own, ...others].map(({ figures }) =>
      figures.find((figure) => figure.row === row),
    );
    if (first === undefined && rest.every((figure) => figure === undefined)) return [];
    const compared = rest.flatMap((other) => [shown(other), ratioOf(first, other)]);
    return [[labels[row], shown(first), ...compared]];
  });
  const lines = formatTable(
    [head, ...rows],
    head.map((_, i) => (i === 0 ? "left" : "right")),
  );
  if (others.length > 0) lines.push("", `A ratio is ${own.name}'s figure divided by the other's.`);
  return lines;
}

function shown(figure: Figure | undefined): string {
  if (figure === undefined) return "";
  return `${figure.isLowerBound === true ? "> " : ""}${rounded(figure.value, 3)}`;
}

function ratioOf(own: Figure | undefined, other: Figure | undefined): string {
  // A difference of two measurements may be zero or less.
  if (own === undefined || other === undefined || own.value < 0 || other.value <= 0) return "";
  const ratio = rounded(own.value / other.value, 2);
  if (own.isLowerBound === true) return other.isLowerBound === true ? "" : `> ${ratio}`;
  return other.isLowerBound === true ? `< ${ratio}` : ratio;
}

function rounded(value: number, digits: number): string {
  return value.toLocaleString("en", { maximumSignificantDigits: digits });
}

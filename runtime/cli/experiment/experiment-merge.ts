/** Merges the shards of one experiment (the partial results of runs with `--shard`) into its results. */
import type { Experiment, Flat } from "../../../experiments/framework/experiment.ts";
import { type Results, resultsOf, type Shard } from "../../../experiments/framework/results.ts";
import { usageError } from "../common/exit-codes.ts";
import { readJsonFile } from "../common/json-file.ts";

/** @throws CliError (exit 2): a file that cannot be read or is not a shard. */
export function readShard(file: string): Shard {
  const hint = "not a shard (patina experiment run NAME --shard I/N)";
  const json = readJsonFile(file, hint);
  if (!isShard(json)) throw usageError(`${file}: ${hint}`);
  return json;
}

function isShard(json: unknown): json is Shard {
  if (typeof json !== "object" || json === null) return false;
  const { experiment, size, seed, shard, done } = json as Partial<Shard>;
  return (
    typeof experiment === "string" &&
    (size === "full" || size === "quick") &&
    typeof seed === "string" &&
    typeof shard?.index === "number" &&
    typeof shard.of === "number" &&
    Array.isArray(done)
  );
}

/** @throws CliError (exit 2) naming the mismatch. */
export function mergeShards(
  experiment: Experiment,
  parts: readonly { readonly file: string; readonly shard: Shard }[],
): Results {
  const [first] = parts;
  if (first === undefined) throw usageError("there is nothing to merge");
  const seen = new Map<number, string>();
  for (const { file, shard } of parts) {
    for (const key of ["experiment", "size", "seed", "patina"] as const) {
      if (shard[key] === first.shard[key]) continue;
      throw usageError(
        `${file}: ${key} is ${shard[key] ?? "older"}, but ${first.shard[key] ?? "older"} in ${first.file}; all ` +
          "shards must come from the same run",
      );
    }
    const { index, of } = shard.shard;
    if (of !== first.shard.shard.of) {
      throw usageError(
        `${file}: is one of ${of} shards, but ${first.file} is one of ${first.shard.shard.of}`,
      );
    }
    const other = seen.get(index);
    if (other !== undefined) throw usageError(`${file}: shard ${index} is already in ${other}`);
    seen.set(index, file);
  }
  const { of, node } = first.shard.shard;
  for (let i = 1; i <= of; i++) {
    if (!seen.has(i)) throw usageError(`shard ${i} of ${of} is missing`);
  }
  const { size, seed } = first.shard;
  const done = parts.flatMap(({ shard }) => shard.done);
  const cells = experiment.cells(size, seed);
  if (done.length !== cells.length) {
    throw usageError(
      `the shards hold ${done.length} cells, but the experiment has ${cells.length}: they ` +
        "were made by another version of Patina",
    );
  }
  for (const { index, row } of done) {
    if (matchesCell(row, cells[index])) continue;
    throw usageError(
      `cell ${index} of the shards does not belong to this experiment: they were made by ` +
        "another version of Patina",
    );
  }
  // All shards ran the same code, so the commit of any describes them all.
  const { patina, commit, modified } = first.shard;
  const plan = { experiment: experiment.name, size, seed };
  return resultsOf(experiment, plan, done, { patina, commit, modified, node });
}

/** Whether `row` is a measurement of `cell`. */
function matchesCell(row: Flat, cell: Flat | undefined): boolean {
  return cell !== undefined && Object.entries(cell).every(([key, value]) => row[key] === value);
}

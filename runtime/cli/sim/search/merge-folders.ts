/** For `patina sim merge`: combines the shards of each search that is saved in `--corpus` folders into one report. */
import { join } from "node:path";
import { Corpus } from "../../../../sim/search/corpus.ts";
import { usageError } from "../../common/exit-codes.ts";
import { readSearch, type SavedSearch, searchFilesIn } from "./corpus-folder.ts";
import { type SweepReport, SweepTally } from "../sweep-report.ts";

type Shard = SavedSearch & { readonly file: string; readonly inputs: string };

export interface MergedSearch {
  readonly files: readonly string[];
  readonly report: SweepReport;
}

/** @throws CliError (exit 2) */
export function mergeFolders(folders: readonly string[]): MergedSearch[] {
  const searches = Map.groupBy(readShards(folders), ({ inputs, report }) =>
    JSON.stringify([inputs, report.seed, report.shard?.of]),
  );
  return Array.from(searches.values(), (shards) => ({
    files: shards.map(({ file }) => file),
    report: mergeShards(shards),
  }));
}

function mergeShards(shards: readonly Shard[]): SweepReport {
  const first = shards[0] as Shard;
  const { scenario, seed, store, nodes, shard: { of = 1 } = {} } = first.report;
  const [tally, corpus] = [new SweepTally(), new Corpus()];
  let [wallMs, branched] = [0, 0];
  for (let index = 1; index <= of; index++) {
    const shard = shards.find(({ report }) => report.shard?.index === index);
    if (shard === undefined)
      throw usageError(
        `${first.file}: shard ${index} of ${of} is missing, or had another seed, module or build`,
      );
    tally.addShard(shard.report);
    for (const situation of shard.situations) corpus.merge(situation);
    wallMs += shard.report.wallMs;
    branched += shard.report.search?.branched ?? 0;
  }
  const search = { situations: corpus.situations.length, branched };
  return { ...tally.report({ scenario, seed, store, nodes }, wallMs, null), search };
}

function readShards(folders: readonly string[]): Shard[] {
  const byName = new Map<string, Shard>();
  for (const folder of folders) {
    const files = searchFilesIn(folder);
    if (files.length === 0) throw usageError(`${folder}: not a folder of patina sim --corpus`);
    for (const { name, inputs } of files) {
      const file = join(folder, name);
      const shard = { ...readSearch(file), file, inputs };
      // Shards that began with the same folder have older copies of each other's files.
      if (shard.report.runs >= (byName.get(name)?.report.runs ?? 0)) byName.set(name, shard);
    }
  }
  return [...byName.values()];
}

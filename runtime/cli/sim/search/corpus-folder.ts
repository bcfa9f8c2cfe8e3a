/**
 * The folder of `--corpus`, in which a search for failing runs saves its progress. Each search has one file, named after its
 * inputs, its seed and its shard, and replaces that file whole. A kill therefore leaves a valid folder, and two folders are merged
 * by copying their files.
 */
import { hash } from "node:crypto";
import { accessSync, constants, mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import * as v from "valibot";
import type { KnownSituation } from "../../../../sim/search/corpus.ts";
import { replaceFile } from "../../../engine/store/file/sync.ts";
import { fileError, usageError } from "../../common/exit-codes.ts";
import { readJsonFile } from "../../common/json-file.ts";
import { inputsOf } from "../inputs.ts";
import { resultJson } from "../result-json.ts";
import type { RunPlan } from "../run-task.ts";
import { isShardReport, type SweepReport } from "../sweep-report.ts";

export interface SavedSearch {
  /** The runs so far, in the form of a shard's report, so that it can be merged. */
  readonly report: SweepReport;
  readonly situations: readonly KnownSituation[];
}

const format = 1;
const filePattern = /^search-([\da-f]{12})-[\da-f]{12}\.json$/;
const count = v.pipe(v.number(), v.integer(), v.minValue(0));
const savedForm = v.object({
  corpus: v.literal(format),
  report: v.custom<SweepReport>(isShardReport),
  situations: v.array(
    v.object({ id: count, seed: v.string(), atMs: count, runs: count, branches: count }),
  ),
});

const digest = (value: unknown): string => hash("sha256", JSON.stringify(value)).slice(0, 12);

export class CorpusFolder {
  readonly path: string;
  /** The searches that had the same inputs. With other inputs (module, scenario, options or build), a seed gives another run. */
  readonly searches: readonly SavedSearch[];
  /** How many had other inputs. */
  readonly outdated: number;
  readonly #inputs: string;
  readonly #shard: readonly [number, number];

  /** @throws CliError (exit 2) */
  constructor(path: string, plan: RunPlan, shard: readonly [number, number] = [1, 1]) {
    try {
      mkdirSync(path, { recursive: true });
      accessSync(path, constants.W_OK);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "EEXIST")
        throw usageError(`--corpus: ${path} is a file; name a folder`);
      throw fileError(`--corpus: cannot write in ${path}`, error);
    }
    this.path = path;
    this.#shard = shard;
    this.#inputs = digest([inputsOf([plan], ""), plan.nodes, plan.store]);
    const files = searchFilesIn(path);
    const current = files.filter(({ inputs }) => inputs === this.#inputs);
    this.searches = current.map(({ name }) => readSearch(join(path, name)));
    this.outdated = files.length - current.length;
  }

  /** The search of this shard that a command resumes. Without a seed, any will do. */
  resumed(seed?: string): SweepReport | undefined {
    const [index, of] = this.#shard;
    return this.searches
      .map(({ report }) => report)
      .filter(({ shard }) => shard?.index === index && shard.of === of)
      .find((report) => report.seed === (seed ?? report.seed));
  }

  /** @throws CliError */
  save(search: SavedSearch): void {
    const name = `search-${this.#inputs}-${digest([search.report.seed, this.#shard])}.json`;
    try {
      replaceFile(join(this.path, name), `${resultJson({ corpus: format, ...search })}\n`, 0o666);
    } catch (error) {
      throw fileError(`--corpus: cannot write in ${this.path}`, error);
    }
  }
}

export function searchFilesIn(folder: string): { name: string; inputs: string }[] {
  return readdirSync(folder)
    .sort()
    .flatMap((name) => {
      const inputs = filePattern.exec(name)?.[1];
      return inputs === undefined ? [] : [{ name, inputs }];
    });
}

/** @throws CliError (exit 2) */
export function readSearch(file: string): SavedSearch {
  const hint = "the saved search is damaged; remove the file to begin again";
  const { success, output } = v.safeParse(savedForm, readJsonFile(file, hint));
  if (!success) throw usageError(`${file}: ${hint}`);
  return output;
}

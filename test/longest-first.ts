/** The order of the test files. */
import { relative } from "node:path";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { recordedCosts } from "./cpu/record.ts";

/**
 * Vitest ends a shared worker when the next file is of another project, and a new one takes seconds to load and compile
 * the same code. So projects are not mixed. The short files of the last one keep all cores busy until the end.
 */
const projects = ["long-alone", "quick-alone", "long", "quick"];
/** A file that is not yet recorded runs after the longest ones, but before most. */
const assumedSeconds = 20;

export class LongestFirst extends BaseSequencer {
  /** A long file that began last would run on alone. */
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const costs = recordedCosts();
    const rankOf = ({ project }: TestSpecification): number => projects.indexOf(project.name);
    const secondsOf = ({ moduleId }: TestSpecification): number =>
      costs.get(relative(this.ctx.config.root, moduleId).replaceAll("\\", "/"))?.wallSeconds ??
      assumedSeconds;
    return (await super.sort(files)).sort(
      (a, b) => rankOf(a) - rankOf(b) || secondsOf(b) - secondsOf(a),
    );
  }
}

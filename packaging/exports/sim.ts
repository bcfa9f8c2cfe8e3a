/** `patina/sim`: the simulator, and the types of modules. Scenarios with SQL run on SQLite files. */
export * from "./sim-browser.ts";
export {
  createRun,
  Run,
  runScenario,
  runSweep,
  shrink,
  type Sweep,
} from "../../runtime/simulation/run.ts";
export { readLatencyMatrix } from "../../runtime/simulation/matrix-file.ts";
export {
  runStudy,
  type Study,
  type StudyOptions,
} from "../../runtime/simulation/study/run-study.ts";
export type { StudyRow } from "../../runtime/simulation/study/design.ts";
export type { StudyCell, StudyEstimate } from "../../runtime/simulation/study/summary.ts";
export { type SqliteStores, sqliteStores } from "../../runtime/store/simulated/sqlite-disk.ts";

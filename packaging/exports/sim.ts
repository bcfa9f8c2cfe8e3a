/** `patina/sim`: the simulator, and the types of modules. Scenarios with SQL run on SQLite files. */
export * from "./sim-browser.ts";
export {
  createRun,
  Run,
  runScenario,
  runSweep,
  shrink,
  type Sweep,
} from "../../runtime/lab/run/run.ts";
export { readLatencyMatrix } from "../../runtime/lab/run/matrix-file.ts";
export {
  runStudy,
  type Study,
  type StudyOptions,
} from "../../runtime/lab/study/run-study.ts";
export type { PlotOptions } from "../../runtime/lab/study/plot.ts";
export type { StudyRow } from "../../runtime/lab/study/design.ts";
export type { StudyCell, StudyEstimate } from "../../runtime/lab/study/summary.ts";
export { type SqliteStores, sqliteStores } from "../../runtime/lab/disk/sqlite-disk.ts";
export { swarmScenario } from "../../sim/built-in/swarm.ts";
export { allowAwait } from "../../runtime/lab/run/allow-await.ts";
export type { Detector, DetectorNode } from "../../core/swim/detector.ts";
export type { DetectionReport, DetectionTimes } from "../../sim/measure/detection.ts";

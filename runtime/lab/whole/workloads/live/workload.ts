/** A simulated workload that checks live queries against fresh runs of the same queries at the same node. */
import type { Stage } from "../../application/stage.ts";
import type { Judge, Workload } from "../../application/workload.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";
import { type Difference, holdFile, type LiveReport } from "./live-report.ts";

const program = new URL("./live-program.ts", import.meta.url);

export const live: Workload<LiveReport> = {
  tables: [
    "CREATE TABLE goods (id INTEGER NOT NULL PRIMARY KEY, shelf TEXT, price INTEGER, sold INTEGER COUNTER NOT NULL DEFAULT 0)",
    "CREATE TABLE shelves (name TEXT NOT NULL PRIMARY KEY, floor INTEGER)",
    "CREATE TABLE tills (id INTEGER NOT NULL PRIMARY KEY, cents INTEGER COUNTER NOT NULL DEFAULT 0)",
  ],
  setup: [
    "INSERT INTO goods (id, shelf, price) SELECT value, char(97 + value % 3), value FROM json_each('[0,1,2,3,4,5,6,7,8]')",
    "INSERT INTO shelves VALUES ('a', 0), ('b', 1), ('c', 1)",
    "INSERT INTO tills (id) VALUES (0), (1), (2)",
  ],
  programs: {},
  judge: judgeLiveQueries,
};

function judgeLiveQueries(stage: Stage): Judge<LiveReport> {
  const { now } = stage;
  // A client needs up to 10 s to notice a broken connection, and then backs off.
  const deadlines = stage.deadlines({ rows: ["live-queries", 10], resumed: ["live-queries", 30] });
  const latest = new Map<HostedNode, readonly Difference[]>();
  return {
    booted(node) {
      latest.delete(node);
      stage.start(node, program, stage.options.sizes?.liveQueries ?? 0);
    },
    heard(report, { node }) {
      if (report.type === "compared") latest.set(node, report.differences);
      else stage.report("live-queries", report.kind, node, report.text);
    },
    round() {
      let holds = false;
      for (const [node, differences] of latest) {
        for (const { follower, at, isConnected, rows, fresh } of differences) {
          const asked = now.nodes.find(({ name }) => name === at) as HostedNode;
          if (!now.isHealthy(node) || !now.isHealthy(asked) || !now.reaches(node, asked)) continue;
          holds ||= rows !== "nothing";
          const text = `${follower} has differed from a fresh run: it has ${rows}, and not ${fresh}`;
          deadlines.wrong(
            isConnected && asked === node ? "rows" : "resumed",
            asked,
            text,
            follower,
          );
        }
      }
      for (const { host } of now.nodes) {
        if (holds) host.machine.disk.write(holdFile, "");
        else host.machine.disk.remove(holdFile);
      }
    },
  };
}

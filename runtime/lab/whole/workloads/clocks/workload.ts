/** A simulated workload that checks that the later write wins, and that a wrong clock does no lasting harm (guarantee 12). */
import type { Workload } from "../../application/workload.ts";
import { DatedBackups, ordersTable } from "./dated-backups.ts";
import { LaterWrites, switchesTable } from "./later-writes.ts";

export const clocks: Workload = {
  tables: [switchesTable, ordersTable],
  programs: {},
  judge(stage) {
    const [writes, backups] = [new LaterWrites(stage), new DatedBackups(stage)];
    return {
      prepare() {
        backups.prepare();
        return writes.prepare();
      },
      tasks: {
        "write-in-turn": () => writes.write(),
        "order-and-back-up": (node) => backups.make(node),
        "check-backups": (node) => backups.check(node),
      },
      finish: () => writes.check(),
    };
  },
};

/** Tells the log and the main thread when the node begins and ceases to shed load by slowing membership (`core/swim/pace.ts`). */
import type { Reports } from "../reports.ts";

const sheddingMessage =
  "the node sheds work because its timers or its peers' answers are late: if this lasts, check the CPU load and the network";

export class LoadReports {
  #sheds = false;

  poll(pace: number, reports: Reports): void {
    const sheds = pace > 1;
    if (sheds === this.#sheds) return;
    this.#sheds = sheds;
    reports.send({ type: "shedding", sheds });
    // This is normal for a while when a whole fleet starts, so it is not a warning.
    reports.log("info", sheds ? sheddingMessage : "the node has stopped shedding work");
  }
}

import { expect, test } from "vitest";
import {
  TransactionLog,
  transactionLimits as limits,
} from "../../../../../runtime/engine/service/transaction-log.ts";

test.each([0, 10])("a slow log that may run again %i times is refused after one more", (runs) => {
  const log = new TransactionLog({ limits, bytes: 0, keptBytes: 0 });
  for (let i = 0; i <= runs; i++) {
    expect(() => log.admit([], true)).not.toThrow();
    log.replayed(2 * limits.allReplaysMs, runs);
  }
  expect(() => log.admit([], true)).toThrow("too many round trips");
});

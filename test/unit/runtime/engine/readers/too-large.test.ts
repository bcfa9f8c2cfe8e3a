/** The memory guard runs in the main process, and also kills readers that belong to other processes. */
import { expect, onTestFinished, test } from "vitest";
import { signal } from "../../../../../runtime/base/process/child.ts";
import { measureMemory } from "../../../../../runtime/base/process/memory-use.ts";
import { RemoteNode } from "../../../../../runtime/front/workers/remote-node.ts";
import { storeFiles } from "../store/files.ts";
import { needsLinux } from "../../../../support/needs.ts";

const files = storeFiles(["CREATE TABLE t (id INTEGER PRIMARY KEY)"]);
const endless = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x FROM c) SELECT max(x) FROM c";

const readerPids = (): number[] =>
  (measureMemory()?.parts ?? []).filter(({ part }) => part === "readers").map(({ pid }) => pid);

test(
  "an API worker refuses the query of a reader that is killed for its memory",
  needsLinux,
  async () => {
    files.open("a", { synchronous: "off" });
    const node = new RemoteNode(files.path("state.db"), () => {});
    onTestFinished(() => node.close());
    const others = readerPids();
    await node.readers.query({ sql: "SELECT 1", parameters: [], timeoutMs: null });
    const pid = readerPids().find((one) => !others.includes(one)) as number;
    const result = node.readers.query({ sql: endless, parameters: [], timeoutMs: null });
    node.take({ type: "readerTooLarge", pid });
    signal(pid, "SIGKILL");
    await expect(result).rejects.toMatchObject({ code: "refused" });
  },
);

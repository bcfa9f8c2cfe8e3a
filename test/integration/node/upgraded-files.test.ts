/** Release 0.5.0 was the first to store these files. Today's program must read them. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { releasedProgram } from "../../releases/sources.ts";
import { suiteFolder } from "../../support/folders.ts";
import { skipFor } from "../../support/needs.ts";
import { patina, printedJson } from "../../support/patina-process.ts";
import { hostMaker } from "../joining/hosts.ts";

const released = await releasedProgram("316f28c5");
const program = released ?? "";
const newHost = hostMaker();
const folder = suiteFolder();

/** Issues one id twice. The client retries, so that the failure does not depend on the machine's speed. */
const faultyModule = `export default {
  workload: "unique-ids",
  protocol: (node) => ({
    request(_, reply) {
      node.disk.set("noise", [Math.random(), node.wallMs]);
      reply(1);
    },
  }),
  clients: { both: { count: 1, finish: true, *run(client) {
    for (const n of [0, 1])
      while (!(yield* client.request(n, { op: "generate" })).ok) yield* client.sleep(10);
  } } },
};`;

describe("files of 0.5.0", skipFor(released === null ? "needs the commit 316f28c5" : null), () => {
  test("a token of the cluster stays valid, and a revoked one stays revoked", async () => {
    const host = await newHost();
    const token = async (...words: string[]): Promise<string> => {
      const finished = await patina(["token", ...words, "--cluster"], { cwd: host.dir, program });
      expect(finished).toMatchObject({ status: 0 });
      return finished.stdout.trim();
    };
    await host.start(["--init"], {}, program);
    const kept = await token("create", "kept", "--admin");
    const revoked = await token("create", "revoked", "--admin");
    await token("revoke", "revoked");
    await host.stop();

    await host.start([]);
    expect((await host.ask("/v1/status", undefined, kept)).status).toBe(200);
    expect((await host.ask("/v1/status", undefined, revoked)).status).toBe(401);
  });

  test("a recorded failure repeats exactly, and so does its shrunk schedule", async () => {
    writeFileSync(join(folder, "ids.ts"), faultyModule);
    const scenario = `json:${JSON.stringify({ nodes: 2, durationMs: 500 })}`;
    const ofRelease = { cwd: folder, program };
    await patina(["run", scenario, "--use=ids.ts", "--record=failure"], ofRelease);
    await patina(["repeat", "failure", "--max-runs=20"], ofRelease);

    const repeat = async (path: string) =>
      printedJson(await patina(["repeat", path, "--no-shrink", "--json"], { cwd: folder }));
    expect(await repeat("failure")).toMatchObject({ verdict: "repeats", exact: true });
    expect(await repeat("failure/shrunk.json")).toMatchObject({ verdict: "repeats" });
  });
});

/** Release 0.5.0 was the first to store these files. Today's program must read them. */
import { expect, test } from "vitest";
import { unpackStored } from "../../releases/stored-files.ts";
import { suiteFolder } from "../../support/folders.ts";
import { patina, printedJson } from "../../support/patina-process.ts";
import { hostMaker } from "../joining/hosts.ts";

const newHost = hostMaker();
const folder = suiteFolder();

test("a token of the cluster stays valid, and a revoked one stays revoked", async () => {
  const host = await newHost();
  unpackStored("0.5.0-host", host.dir);
  await host.start([]);
  const statusWith = async (name: string) =>
    (await host.ask("/v1/status", undefined, host.read(`${name}.token`).trim())).status;
  expect([await statusWith("kept"), await statusWith("revoked")]).toEqual([200, 401]);
});

test("a recorded failure repeats exactly, and so does its shrunk schedule", async () => {
  unpackStored("0.5.0-recording", folder);
  const options = ["--use=ids.ts", "--no-shrink", "--json"];
  const repeat = async (path: string) =>
    printedJson(await patina(["repeat", path, ...options], { cwd: folder }));
  expect(await repeat("failure")).toMatchObject({ verdict: "repeats", exact: true });
  expect(await repeat("failure/shrunk.json")).toMatchObject({ verdict: "repeats" });
});

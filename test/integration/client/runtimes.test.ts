/** The client runs in Node.js and, on machines that have them, in Deno and Bun. Browsers: test/e2e/client.test.ts. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import { server } from "../http/served.ts";
import { needs } from "../../support/needs.ts";

const program = join(import.meta.dirname, "any-runtime.ts");

describe("the client runs", () => {
  const start = server();
  const run = async (command: string, ...args: readonly string[]): Promise<unknown> => {
    const { address } = await start();
    const { stdout } = await promisify(execFile)(command, [...args, program, address]);
    return JSON.parse(stdout);
  };
  const expected = [
    ["a", "9007199254740993n", "bytes 0,255"],
    { n: 1 },
    { n: 2 },
    "sql",
    "unreachable",
    "TimeoutError",
  ];

  test("in Node.js", async () => {
    expect(await run(process.execPath)).toEqual(expected);
  });

  test("in Deno", needs("deno"), async () => {
    expect(await run("deno", "run", "--allow-all", "--no-config")).toEqual(expected);
  });

  test("in Bun", needs("bun"), async () => {
    expect(await run("bun", "run")).toEqual(expected);
  });
});

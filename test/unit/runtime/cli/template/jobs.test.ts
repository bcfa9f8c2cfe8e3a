/** The arguments of `patina template`, and the commands that it runs. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { FollowUps } from "../../../../../runtime/cli/template/follow-up.ts";
import { jobsOf, parseSpec } from "../../../../../runtime/cli/template/jobs.ts";
import { runShell } from "../../../../../runtime/cli/template/shell.ts";
import { testFolder } from "../../../../support/folders.ts";

function folder(): (name: string) => string {
  const dir = testFolder();
  return (name) => join(dir, name);
}

test.each([
  ["win32", "C:\\t\\a.liquid", "d:\\b.conf", null],
  ["win32", "C:/t/a.liquid", "b.conf", "C:\\nginx.exe -s reload"],
  ["win32", "a.liquid", "C:/b.conf", "curl http://localhost:80"],
  ["win32", "\\\\?\\C:\\a.liquid", "\\\\host\\share\\b.conf", null],
  ["linux", "C:\\a.liquid", "D:\\b.conf", null],
  ["linux", "a", "/etc/b", null],
  ["linux", "a.liquid", "b", "/bin/reload a:b"],
] as const)("on %s, %s and %s are two paths", (platform, source, target, command) => {
  const spec = [source, target, command ?? []].flat().join(":");
  expect(parseSpec(spec, platform)).toEqual({ source, target, command });
});

test("a path with a drive is not TEMPLATE:FILE by itself", () => {
  expect(() => parseSpec("C:\\a.liquid", "win32")).toThrow("is not SRC:DST");
});

test("a check is for the file that it names, or else for all", () => {
  const at = folder();
  writeFileSync(at("t"), "");
  const specs = [`${at("t")}:${at("a")}`, `${at("t")}:${at("b")}`];
  const jobs = jobsOf(specs, { check: [`${at("b")}:one x:y`, "two http://x"] });
  expect(jobs.map(({ checks }) => checks)).toEqual([["two http://x"], ["one x:y", "two http://x"]]);
  expect(() => jobsOf(specs, { check: [`${at("c")}:true`] })).toThrow("no template writes");
  expect(() => jobsOf(specs, { check: [`${at("a")}:`] })).toThrow("the command is empty");
});

test("the mode for one file overrides the mode for all, and must be octal", () => {
  const at = folder();
  writeFileSync(at("t"), "");
  const modesOf = (...mode: string[]) =>
    jobsOf([`${at("t")}:${at("a")}`, `${at("t")}:${at("b")}`], { mode }).map((job) => job.mode);
  expect(modesOf(`${at("a")}:600`)).toEqual([0o600, null]);
  expect(modesOf(`${at("a")}:600`, "0644")).toEqual([0o600, 0o644]);
  for (const mode of ["", "rw", "680", "60", "4755"]) expect(() => modesOf(mode)).toThrow("octal");
  expect(() => modesOf(`${at("c")}:600`)).toThrow("--mode: no template writes");
});

test("a command waits for the interval after its last run, and runs once for all changes meanwhile", async () => {
  vi.useFakeTimers({
    toFake: ["setTimeout", "clearTimeout", "performance"],
    shouldAdvanceTime: true,
  });
  onTestFinished(() => void vi.useRealTimers());
  const at = folder();
  const followUps = new FollowUps({ seconds: 0, stopped: new AbortController().signal }, 400);
  const command = `echo run >> ${at("runs")}`;
  await followUps.run(command);
  const endedMs = performance.now();
  await Promise.all([followUps.run(command), followUps.run(command)]);
  expect(performance.now() - endedMs).toBeGreaterThanOrEqual(400);
  expect(readFileSync(at("runs"), "utf8")).toBe("run\nrun\n");
});

test("a command that takes too long is ended with its children", async () => {
  const at = folder();
  const limits = { seconds: 0.05, stopped: new AbortController().signal };
  expect(await runShell(`mkfifo ${at("pipe")}; (cat ${at("pipe")}; true); true`, limits)).toContain(
    "timed out after 0.05 s",
  );
  expect(await runShell('test "$A" = b', { ...limits, seconds: 0 }, { A: "b" })).toBeNull();
});

test("a hanging command holds up only its own next run, and ends with patina, children and all", async () => {
  const at = folder();
  const stopping = new AbortController();
  const followUps = new FollowUps({ seconds: 0, stopped: stopping.signal }, 0);
  const hanging = `(trap "" TERM; exec sleep 1000) & echo $! >> ${at("pids")}; wait`;
  const first = followUps.run(hanging);
  await expect.poll(() => existsSync(at("pids"))).toBe(true);
  const second = followUps.run(hanging);
  expect(await followUps.run("exit 0")).toBeNull();
  stopping.abort();
  expect([await first, await second]).toEqual([
    expect.stringContaining("was killed"),
    expect.stringContaining("not run"),
  ]);
  const pid = Number(readFileSync(at("pids"), "utf8"));
  // Nobody may be there to reap it.
  const limits = { seconds: 0, stopped: new AbortController().signal };
  await expect
    .poll(() => runShell(`ps -o stat= -p ${pid} | grep -qv Z`, limits))
    .toBe("exited with code 1");
});

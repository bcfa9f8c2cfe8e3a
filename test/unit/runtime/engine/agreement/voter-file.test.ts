import {
  appendFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { type FileHandle, open as openFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import type { VoterStatus } from "../../../../../core/agreement/commands.ts";
import { address } from "../../../../../core/base/ids.ts";
import { AgreementHost } from "../../../../../runtime/engine/agreement/agreement-host.ts";
import { VoterFile, type Write } from "../../../../../runtime/engine/agreement/voter-file.ts";
import { AgreementCaller } from "../../../../../runtime/engine/service/agreement-service.ts";
import { testFolder } from "../../../../support/folders.ts";

const owner = { address: address("127.0.0.1:1"), clusterId: 0 };
const write = (index: number, name = `k${index}`, value: number | null = index): Write => ({
  hardState: { id: "me", group: 1, term: index, vote: "you" },
  position: { term: 1, index },
  changes: [{ table: "delay", name, value }],
  isWhole: false,
});

/** A file with three writes, and its bytes before and after the last. */
async function written() {
  const path = join(testFolder(), "voter");
  const file = new VoterFile(path, owner);
  onTestFinished(() => file.close());
  for (const index of [1, 2]) await file.write([write(index)]);
  const before = readFileSync(path);
  await file.write([write(3)]);
  return { path, file, before, after: readFileSync(path) };
}

/** The content, or why it was set aside. */
async function reopen(path: string, as = owner) {
  const file = new VoterFile(path, as);
  let reason = "";
  return (await file.open((why) => (reason = why)).finally(() => file.close())) ?? reason;
}

test("the last hard state, position and rows are read back, also after a whole state and a second start", async () => {
  const { path, file } = await written();
  await file.write([write(4), { ...write(5), isWhole: true }, write(6)]);
  await file.write([write(7, "k5", null)]);
  const { hardState, position } = write(7);
  for (let i = 0; i < 2; i++)
    expect(await reopen(path)).toEqual({ hardState, position, changes: write(6).changes });
});

test("version 1 of the file keeps its bytes", async () => {
  const { before, after } = await written();
  expect(after.toString("latin1", 0, 12)).toBe("PATINAVOTER\u0001");
  expect(after.toString("latin1", 20)).toMatch(
    /^{"address":"127.0.0.1:1","clusterId":0,"identity":"\d+:\d+:\d+","edition":\d+}/,
  );
  expect(after.toString("base64", before.length)).toMatchInlineSnapshot(
    `"AAAAW5aypQhTeyJiYWxsb3QiOnsiaWQiOiJtZSIsImdyb3VwIjoxLCJ0ZXJtIjozLCJ2b3RlIjoieW91In0sInN0YW1wIjp7InRlcm0iOjEsImluZGV4IjozfX0GAgJrMwED"`,
  );
});

test("the file does not grow with the number of writes", async () => {
  const { path, file } = await written();
  for (let i = 4; i < 20; i++)
    await file.write(Array.from({ length: 500 }, () => write(i, "k".repeat(2000))));
  expect(statSync(path).size).toBeLessThan(6 * 2 ** 20);
  expect(await reopen(path)).toMatchObject({ position: { index: 19 }, changes: { length: 4 } });
});

test.each([0, 3, 8, 40, -1])("a write that is torn at byte %i is dropped", async (at) => {
  for (const isZeroed of [false, true]) {
    const { path, before, after } = await written();
    const next = after.subarray(before.length);
    appendFileSync(path, Buffer.concat([next.subarray(0, at)], isZeroed ? next.length : undefined));
    expect(await reopen(path)).toMatchObject({ position: { index: 3 }, changes: { length: 3 } });
  }
});

test("a changed byte anywhere, or a missing end, sets the file aside", async () => {
  const { path, after } = await written();
  for (const [at, byte] of after.entries())
    for (const bytes of [after.with(at, byte ^ 1), after.subarray(0, at)]) {
      writeFileSync(path, bytes);
      expect(await reopen(path)).toContain("it is damaged");
    }
  expect(readdirSync(dirname(path)).every((name) => /^voter\.(void|at)-/.test(name))).toBe(true);
});

test("an earlier copy of the folder that is written over it sets the file aside", async () => {
  const { path, file } = await written();
  const paths = readdirSync(dirname(path)).map((name) => join(dirname(path), name));
  const copies = paths.map((one) => [one, readFileSync(one)] as const);
  await file.write([write(4)]);
  for (const [one, bytes] of copies) writeFileSync(one, bytes);
  expect(await reopen(path)).toBe("it is damaged, or was set back");
});

test("a copy and another cluster id set the file aside, but another address does not", async () => {
  const { path, file, after } = await written();
  await file.close();
  rmSync(path);
  writeFileSync(path, after);
  expect(await reopen(path)).toBe("it is a copy");
  const moved = { ...owner, address: address("127.0.0.1:2") };
  expect(await reopen((await written()).path, moved)).toMatchObject({ position: { index: 3 } });
  expect(await reopen((await written()).path, { ...owner, clusterId: 7 })).toContain("reseed");
});

test("a file of a newer release is left as it is", async () => {
  const { path, after } = await written();
  after[11] = 2;
  writeFileSync(path, after);
  await expect(reopen(path)).rejects.toThrow("newer release");
  expect(readFileSync(path)).toEqual(after);
});

test("a full disk or a failed sync is not acknowledged, and the voter returns when its disk does", async () => {
  const path = join(testFolder(), "voter");
  const log = vi.fn();
  const caller = new AgreementCaller((question) => host.take(question));
  const host = new AgreementHost({
    ...owner,
    path,
    log,
    send: () => {},
    report: (output) => void (output.type === "answer" && caller.answered(output)),
  });
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"], shouldAdvanceTime: true });
  onTestFinished(() => {
    host.close();
    vi.useRealTimers().restoreAllMocks();
  });
  await host.open();
  const { status } = (await caller.ask({ op: "enlist" })) as { status: VoterStatus };
  const voters = [{ id: status.id, address: owner.address }];
  const group = { id: 1, version: 1, voters, wanted: voters, prefixes: ["a"], longestTtlMs: 0 };
  await caller.ask({ op: "found", group, delayMs: 0 });
  const put = (key: string) => caller.ask({ op: "txn", operations: [{ verb: "set", key }] });
  await using handle = await openFile(path);
  for (const method of ["writeFile", "datasync"] as const) {
    expect(await put(`a/${method}`)).toMatchObject({ is: "keys" });
    vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, method).mockRejectedValueOnce(
      new Error("ENOSPC"),
    );
    expect(await put("a/failed")).toMatchObject({ is: "failure", code: "unknown" });
    expect(host.counters).toMatchObject({ agreement_voter: 0, agreement_file_failing: 1 });
    // The first retry fails too.
    mkdirSync(`${path}.new`);
    log.mockClear();
    vi.advanceTimersByTime(5000);
    await expect.poll(() => log).toHaveBeenCalled();
    rmSync(`${path}.new`, { recursive: true });
    vi.advanceTimersByTime(5000);
    await expect.poll(() => host.counters).toMatchObject({ agreement_leader: 1 });
    expect(await caller.ask({ op: "get", key: `a/${method}` })).toMatchObject({ entries: [{}] });
  }
});

test("AG24: the index of a file that a reseed has set aside is known at every later start", async () => {
  const { path } = await written();
  for (let start = 0; start < 2; start++) {
    const file = new VoterFile(path, { ...owner, clusterId: 1 });
    expect([await file.open(() => {}), file.voidIndex]).toEqual([null, 3]);
  }
});

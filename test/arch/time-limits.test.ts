/** Tests do not depend on the machine's speed. They sleep in virtual time, and a real limit only ends a test that hangs. */
import { expect, test } from "vitest";
import { codeFiles, type SourceFile, sourceFile } from "./source-tree.ts";

/** Less than the 60 s of `expect.poll`; without a limit, `vi.waitUntil` and `vi.waitFor` give up after 1 s. */
const shortPoll = /\btimeout: [1-5]?\d_000\b|\bvi\.wait(?:Until|For)\((?![^;]*timeout).*\);/g;
/** A write waits 5 s for its peers unless it says otherwise. */
const shortWait = /"\?wait=\w+"|\{ wait: [\w"]+ \}/g;

function shortLimits(text: string): string[] {
  const hasRealNodes = /\b(started|planned)Cluster\b/.test(text);
  return [...(text.match(shortPoll) ?? []), ...(hasRealNodes ? (text.match(shortWait) ?? []) : [])];
}

test("no test gives up on a poll or on the peers of a write in less than a minute", () => {
  const found = codeFiles()
    .filter(({ path }) => /^test\/(contract|e2e|integration|support|unit)\//.test(path))
    .flatMap(({ path, text }) => shortLimits(text).map((limit) => `${path}: ${limit}`));
  expect(found).toEqual([]);
});

test.each([
  ["expect.poll(f, { timeout: 20_000 })", 1],
  ["expect.poll(f, { timeout: 120_000 })", 0],
  ["vi.waitUntil(f);", 1],
  ["vi.waitUntil(f, { timeout: 60_000 });", 0],
  ['startedCluster(); a.transact([], "?wait=all"); b.execute("", { wait: 1 })', 2],
  ['startedCluster(); a.transact([], "?wait=all&wait_timeout=60")', 0],
])("%s has %d short limits", (text, count) => {
  expect(shortLimits(text)).toHaveLength(count);
});

/** The files that need real time, and why. */
const onRealTime: Readonly<Record<string, string>> = {
  "test/unit/runtime/engine/backup/stalled.test.ts": "polls until a child process hangs",
  "test/unit/runtime/engine/live/process/delivery/first-rows.test.ts":
    "random pauses vary the order of events, and any order must pass",
  "test/unit/runtime/engine/transport/quic/round-trip.test.ts":
    "the QUIC library measures round trips on its own clock",
  "test/unit/sim/protocol/await.test.ts": "checks that the simulator replaces these timers",
};

/** Programs in strings do not count: they run in other threads, or in the simulator. */
function waitsForRealTime({ tokens }: SourceFile): boolean {
  const code = tokens.flatMap(({ kind, text }) => (/word|mark/.test(kind) ? text : [])).join(" ");
  if (code.includes("useSteppedClock (")) return false;
  // Vitest's fake timers reach neither the imported timers nor the transports' clock.
  if (/\bsetTimeout as\b|\bnew TestNodes\b/.test(code)) return true;
  return /(?<!\. )\bsetTimeout \(|\bawait pause \(/.test(code) && !code.includes("useFakeTimers (");
}

test("no unit, contract or property test sleeps or runs a transport in real time", () => {
  const found = codeFiles()
    .filter(({ path }) => /^test\/(contract|property|unit)\/.*\.test\.ts$/.test(path))
    .filter(({ text }) => /setTimeout|pause|TestNodes/.test(text))
    .filter(waitsForRealTime);
  expect(
    found.map(({ path }) => path).sort(),
    "wait for the event, or call vi.useFakeTimers or useSteppedClock",
  ).toEqual(Object.keys(onRealTime));
});

test.each([
  ["await new Promise((done) => setTimeout(done, 20));", true],
  ["vi.useFakeTimers(); setTimeout(f, 20);", false],
  ['import { setTimeout as sleep } from "node:timers/promises"; vi.useFakeTimers();', true],
  ['const nodes = new TestNodes("quic");', true],
  ['useSteppedClock(); new TestNodes("quic"); await pause(5);', false],
  ["await pause(5);", true],
  ["run(`setTimeout(f, 20)`); socket.setTimeout(0);", false],
])("%s waits for real time: %s", (text, waits) => {
  expect(waitsForRealTime(sourceFile("a.test.ts", text))).toBe(waits);
});

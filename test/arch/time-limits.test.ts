/** A limit on a wait only ends a test that hangs, so a slow machine must not reach it. */
import { expect, test } from "vitest";
import { codeFiles } from "./source-tree.ts";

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

/** The memory limit of a process, as the files of Linux give it. */
import { expect, test } from "vitest";
import { cgroupLimit } from "../../../../../runtime/engine/config/machine-memory.ts";
import {
  fitLive,
  memoryOf,
  whyTooLittleMemory,
  whyTooManyWorkers,
} from "../../../../../runtime/engine/config/memory.ts";

const mib = 2 ** 20;
const v2 = "35 24 0:30 / /cg rw,nosuid shared:9 - cgroup2 cgroup2 rw,nsdelegate";
const v1 = (root: string): string =>
  `40 36 0:36 ${root} /c\\040g rw,relatime - cgroup cgroup rw,cpu,memory`;

test.each([
  [
    "of a parent",
    v2,
    "0::/a/b/c",
    { "/cg/a/b/c/memory.max": "max\n", "/cg/a/memory.max": "300\n" },
    300,
  ],
  [
    "the lowest",
    v2,
    "0::/a/b",
    { "/cg/a/b/memory.max": "500\n", "/cg/a/memory.high": "400\n" },
    400,
  ],
  ["of a container", v2, "0::/", { "/cg/memory.max": "200\n" }, 200],
  [
    "above a service in a container",
    v2,
    "0::/system.slice/p:1",
    { "/cg/memory.max": "200\n" },
    200,
  ],
  ["none of a sibling", v2, "0::/a", { "/cg/b/memory.max": "200\n" }, Infinity],
  [
    "of version 1",
    `${v2}\n${v1("/")}`,
    "5:pids:/x\n4:cpu,memory:/a\n0::/",
    { "/c g/a/memory.stat": "rss 1\nhierarchical_memory_limit 300\n" },
    300,
  ],
  [
    "of version 1 in a container",
    v1("/docker/1"),
    "4:memory:/docker/1",
    { "/c g/memory.stat": "hierarchical_memory_limit 300\n" },
    300,
  ],
  [
    "none of another container's mount",
    v1("/docker/2"),
    "4:memory:/docker/1",
    { "/c g/memory.stat": "hierarchical_memory_limit 300\n" },
    Infinity,
  ],
  ["none without cgroups", "", "", {}, Infinity],
])("the limit: %s", (_, mounts, groups, limits, bytes) => {
  const files: Record<string, string> = {
    "/proc/self/mountinfo": mounts,
    "/proc/self/cgroup": groups,
    ...limits,
  };
  expect(cgroupLimit((path) => files[path] ?? "")).toBe(bytes);
});

test("a small container gets no higher limit than it has, and a warning", () => {
  expect(memoryOf("auto", 200 * mib)).toBe(200 * mib);
  expect(memoryOf("auto", 300 * mib)).toBe(256 * mib);
  expect(fitLive(memoryOf("auto", 64 * mib)).oneBytes).toBeGreaterThan(0);
  expect(whyTooManyWorkers(0, 200 * mib)).toBeNull();
  expect(whyTooLittleMemory(200 * mib, 200 * mib)).toContain(
    "has 200 MB of memory, and a node needs 256 MB",
  );
  expect(whyTooLittleMemory(512 * mib, 300 * mib)).toContain("limits.memory is 512 MB");
  expect(whyTooLittleMemory(256 * mib, 256 * mib)).toBeNull();
});

import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import {
  childEnvironment,
  childOptions,
  laterOptions,
  mainOptions,
} from "../../../../../runtime/base/process/v8-options.ts";

it("processes of a node begin with options for which Node.js has its own modules compiled", () => {
  const tag = (options: readonly string[]): string =>
    spawnSync(process.execPath, [...options, "-p", "v8.cachedDataVersionTag()"], {
      encoding: "utf8",
    }).stdout;
  const plain = tag([]);
  expect(plain).toMatch(/^\d+\n$/);
  expect([tag(mainOptions), tag(childOptions)]).toEqual([plain, plain]);
  // Those that are set later would change that, and Node.js knows them.
  expect(tag(laterOptions(50))).toMatch(/^\d+\n$/);
});

it("a process from sources holds no compiler of types from the second start on, its first file included", () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-frugal-"));
  const script = join(dir, "holds.ts");
  writeFileSync(
    script,
    'const loaded: string[] = (process as any).moduleLoadList;\nconsole.log(loaded.some((name) => name.includes("amaro")));\n',
  );
  const { NODE_DISABLE_COMPILE_CACHE: _, ...env } = process.env;
  const start = (): string => {
    const kept = { ...env, NODE_COMPILE_CACHE: join(dir, "kept") };
    const { stdout } = spawnSync(process.execPath, [script], {
      env: childEnvironment(kept),
      encoding: "utf8",
    });
    return stdout.trim();
  };
  try {
    expect([start(), start()]).toEqual(["true", "false"]);
    expect(childEnvironment({})).toHaveProperty("NODE_COMPILE_CACHE");
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});

/** The README's first command, from the Debian package. It runs on this machine, since three nodes are too many for one emulated processor. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { run } from "../../packaging/release/tools.ts";
import type { Trial } from "./checks.ts";
import { debianPackage } from "./files.ts";

export async function demo({ step }: Trial): Promise<void> {
  await step("the unpacked package runs the demo outside a checkout", async () => {
    const cwd = mkdtempSync(join(tmpdir(), "patina-demo-"));
    try {
      run(cwd, "dpkg-deb", "--extract", debianPackage, "root");
      const options = { cwd, env: { PATH: "/usr/bin:/bin" }, encoding: "utf8" } as const;
      const said = execFileSync("root/usr/bin/patina", ["demo", "--once"], options);
      assert.match(said, /repeat {2}patina demo/);
    } finally {
      rmSync(cwd, { recursive: true });
    }
  });
}

/** `patina doctor` says whose settings it looks at. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { checkSources } from "../../../../../runtime/cli/doctor/checks.ts";
import { loadConfig } from "../../../../../runtime/engine/config/load-config.ts";
import { testFolder } from "../../../../support/folders.ts";

test("a folder without a configuration is not reported as a healthy node", () => {
  const cwd = testFolder();
  const found = (...set: string[]) => {
    return checkSources(loadConfig({ file: null, set, env: {}, cwd, usualFiles: ["patina.toml"] }));
  };
  expect(found()).toMatchObject({ verdict: "warning", what: expect.stringContaining("with -c") });
  expect(found("log.level=debug").verdict).toBe("ok");
  writeFileSync(join(cwd, "patina.toml"), 'name = "n1"\n');
  expect(found()).toMatchObject({ verdict: "ok", what: `read from ${join(cwd, "patina.toml")}` });
});

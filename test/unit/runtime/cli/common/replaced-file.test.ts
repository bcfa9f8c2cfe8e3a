/** Every command that replaces a user's file keeps the links to it, its owner and its mode. */
import {
  chmodSync,
  chownSync,
  lstatSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { tokenRevokeCommand } from "../../../../../runtime/cli/token/token.ts";
import { replaceFile } from "../../../../../runtime/cli/template/target-file.ts";
import { processTerminal } from "../../../../../runtime/cli/common/terminal.ts";
import { writeFiles } from "../../../../../runtime/cli/tls/tls-files.ts";
import { createToken } from "../../../../../runtime/engine/rights/token.ts";
import { testFolder } from "../../../../support/folders.ts";

const terminal = { ...processTerminal({ quiet: true }), print: () => {} };
const writers = {
  "token revoke": (config: string) => tokenRevokeCommand("old", { config }, terminal),
  tls: (path: string) => writeFiles([{ path, text: "new", secret: true }], true, ""),
  template: (path: string) =>
    replaceFile(path, "new", { mode: null, isPrivate: false }, async () => {}),
};

function linked(): { readonly link: string; readonly file: string } {
  const folder = testFolder();
  symlinkSync("file.toml", join(folder, "link.toml"));
  return { link: join(folder, "link.toml"), file: join(folder, "file.toml") };
}

test.each(Object.entries(writers))("%s replaces the target of a link", async (_, write) => {
  const { link, file } = linked();
  writeFileSync(
    file,
    `inherit = false\n[[api.tokens]]\nname = "old"\nhash = "${createToken().hash}"\n`,
  );
  chmodSync(file, 0o640);
  if (process.getuid?.() === 0) chownSync(file, 1234, 5678);
  const { uid, gid, mode } = statSync(file);
  await write(link);
  expect(lstatSync(link).isSymbolicLink()).toBe(true);
  expect(readFileSync(file, "utf8")).not.toContain("old");
  expect(statSync(file)).toMatchObject({ uid, gid, mode });
});

test.each(["tls", "template"] as const)("%s creates the missing target of a link", async (name) => {
  const { link, file } = linked();
  await writers[name](link);
  expect(readFileSync(file, "utf8")).toBe("new");
});

/** The manual's own commands, which the guests run. A test of the suite loads this file, so that it cannot go stale. */
import { programVersion } from "../../runtime/cli/common/version.ts";
import { examplesOf } from "../integration/manual/examples.ts";

/** The example of a page of `docs/operate` that begins with these words. @throws if there is none */
function example(page: string, beginning: string): string {
  const found = examplesOf(`docs/operate/${page}.md`).find(({ text }) =>
    text.startsWith(beginning),
  );
  if (found === undefined)
    throw new Error(`${page}.md has no example that begins with ${beginning}`);
  return found.text.replaceAll("VERSION", programVersion()).trim();
}

export const manual = {
  installPackage: example("install", "apt install"),
  installArchive: example("install", "tar "),
  found: example("install", "patina setup --init"),
  createJoinToken: example("install", "patina join-token create"),
  join: example("install", "patina setup --join"),
  schema: example("install", "CREATE TABLE"),
  write: example("install", "patina schema apply"),
  readAsProgram: example("install", "usermod"),
  readByApi: example("install", "APP_TOKEN="),
  tlsSettings: example("install", "[api]"),
  addKey: example("install", "install -o"),
  takeOver: example("install", "patina setup\n"),
  reload: example("service", "systemctl reload"),
  addResolver: example("service", "patina setup --resolver"),
  port53Setting: example("service", "[catalog]").replace("[catalog]\n", ""),
  resolvConf: example("service", "nameserver"),
  readWithRetries: example("storage", "import sqlite3"),
  resolve: example("service", "getent"),
  startOver: example("service", "systemctl stop"),
  removePackage: example("service", "apt remove"),
  removeArchive: example("service", "/usr/local/lib/patina/install"),
  buildAndRunImage: example("service", "podman build"),
  upgrade: example("upgrade", "apt install"),
};

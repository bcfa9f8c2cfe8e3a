/** A host that has the last release from npm gets the Debian package. */
import assert from "node:assert/strict";
import { programVersion } from "../../runtime/cli/common/version.ts";
import { checkPermissions, type Trial, writeFirstRow } from "./checks.ts";
import { maintainPackage } from "./maintenance.ts";
import { manual } from "./manual.ts";

export async function upgrade(trial: Trial): Promise<void> {
  const { step } = trial;
  const host = await trial.host(1);
  await step("the last release runs as a service", async () => {
    await host.run(`ln -s /mnt/node /usr/local/bin/
      ln -s /mnt/node_modules/patina/packaging/patina.mjs /usr/local/bin/patina
      ${manual.found}
      cp /var/lib/patina/node.key .`);
    await writeFirstRow(host);
  });
  await step("one command upgrades it, and keeps its rows and keys", async () => {
    await host.run(manual.upgrade);
    await host.run(
      "systemctl is-active patina; test -e /etc/systemd/system/multi-user.target.wants/patina.service",
    );
    await host.run("test -L /usr/local/bin/patina.before-upgrade");
    const { version } = JSON.parse(await host.run("patina status --json")) as { version: string };
    assert.equal(version, programVersion());
    await host.run("cmp node.key /var/lib/patina/node.key");
    await checkPermissions(host);
  });
  await maintainPackage(trial, host);
}

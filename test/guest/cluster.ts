/** Two hosts form a cluster, one with the Debian package and one with the archive. */
import assert from "node:assert/strict";
import { checkPermissions, mainPid, query, type Trial, writeFirstRow } from "./checks.ts";
import type { Guest } from "./guest.ts";
import { maintainArchive } from "./maintenance.ts";
import { manual } from "./manual.ts";

export async function cluster(trial: Trial): Promise<void> {
  const [first, second] = await Promise.all([trial.host(1), trial.host(2)]);
  await formCluster(trial, first, second);
  await maintainArchive(trial, second);
}

async function formCluster({ step }: Trial, first: Guest, second: Guest): Promise<void> {
  const found = `${manual.found} --set catalog.dns_addr=127.0.0.1:8600`;
  await step("the package and the archive install on bare hosts", () =>
    Promise.all([first.run(manual.installPackage), second.run(manual.installArchive)]),
  );
  await step("one command founds a cluster", async () => {
    assert.match(await first.run(found), /patina setup --join 10\.0\.0\.1:8787/);
    await writeFirstRow(first);
  });
  await step("the service does not start before setup", async () => {
    await second.refuses("systemctl start patina");
    await second.refuses("test -e /var/lib/patina/state.db");
  });
  await step("a host that has founded by mistake cannot join until it starts over", async () => {
    await second.run(manual.found);
    const token = await first.run("cat /var/lib/patina/join.token");
    const join = manual.join.replace("TOKEN", token);
    assert.match(await second.refuses(join), /to start over/);
    // The former node is still running, and must not be taken for the new one.
    await second.run("rm /var/lib/patina/patina.toml");
    assert.match(await second.refuses(join), /the service is already running/);
    await second.run(manual.startOver);
  });
  await step("one command joins it, and the join token is stored nowhere", async () => {
    const token = await first.run(`${manual.createJoinToken} --quiet`);
    assert.match(await second.run(manual.join.replace("TOKEN", token)), /payments as db-2/);
    await second.until(`${query} 'SELECT k FROM kv' | grep a`);
    await second.refuses(`grep -rqsF ${token} /etc /var/lib/patina`);
  });
  await step("the group reads the database, but no key or token", async () => {
    await checkPermissions(first);
    await checkPermissions(second);
  });
  await step("an application reads through the API", async () => {
    assert.match(await first.run(manual.readByApi), /\["a","1"\]/);
  });
  await step("the system's resolver finds a service of the other host", async () => {
    await second.run("patina services register --name web --port 80");
    await first.run(manual.addResolver);
    assert.match(await first.until(manual.resolve), /^10\.0\.0\.2\s/);
  });
  await step("--resolver says what a node without DNS lacks, and then works", async () => {
    assert.match(await second.refuses(manual.addResolver), /add "127\.0\.0\.1:8600" to dns_addr/);
    await second.run(
      `sed -i '/^\\[catalog\\]/a dns_addr = "127.0.0.1:8600"' /var/lib/patina/patina.toml`,
    );
    assert.match(await second.refuses(manual.addResolver), /run systemctl restart patina/);
    await second.refuses("ip link show dev patina");
    await second.run(`systemctl restart patina\n${manual.addResolver}`);
    assert.match(await second.until(manual.resolve), /^10\.0\.0\.2\s/);
  });
  await step(
    "setup may be repeated, but neither opens a closed database nor ignores a new setting",
    async () => {
      const pid = await mainPid(first);
      await first.run(`chmod 600 /var/lib/patina/state.db\n${found}`);
      assert.equal(await first.run("stat -c %a /var/lib/patina/state.db"), "600");
      assert.match(await first.refuses(`${found} --set log.level=debug`), /to change log\.level/);
      assert.equal(await mainPid(first), pid);
    },
  );
}

/** What happens to a running service, up to its removal. */
import assert from "node:assert/strict";
import {
  checkFirstRow,
  checkPermissions,
  mainPid,
  makeApiCertificate,
  query,
  type Trial,
} from "./checks.ts";
import type { Guest } from "./guest.ts";
import { manual } from "./manual.ts";

const configFile = "/var/lib/patina/patina.toml";

export async function maintainArchive({ step }: Trial, host: Guest): Promise<void> {
  await step("the archive upgrades a running node", () =>
    checkUpgrade(host, manual.installArchive),
  );
  await step("removing the archive keeps the data", () => checkRemoval(host, manual.removeArchive));
}

export async function maintainPackage({ step }: Trial, host: Guest): Promise<void> {
  await step("a power cut loses no acknowledged row, and the node starts at boot", async () => {
    await host.run(`for key in $(seq 20); do
      curl -fsS http://127.0.0.1:8080/v1/transactions -H "authorization: Bearer $(cat /var/lib/patina/patina.token)" \\
        --json "[\\"INSERT INTO kv VALUES ($key, 'late')\\"]"
    done`);
    await host.cutPower();
    await host.boot();
    await host.until("systemctl is-active patina");
    assert.equal(
      await host.run(`${query} 'PRAGMA quick_check' 'SELECT count(*) FROM kv'`),
      "ok\n21",
    );
  });
  await step("the node uses a key that root adds", async () => {
    await host.run(`${makeApiCertificate}\necho '${manual.tlsSettings}' >> ${configFile}`);
    await host.run(manual.addKey);
    await host.run("curl -fsS --cacert api.pem https://10.0.0.1:8080/readyz");
    await checkPermissions(host);
  });
  await step("a reload fails exactly if the node refuses it", async () => {
    const pid = await mainPid(host);
    await host.run(
      `cp ${configFile} good.toml; printf '[backup]\\nintervall = 3\\n' >> ${configFile}`,
    );
    await host.refuses(manual.reload);
    await host.run(`cp good.toml ${configFile}; echo damaged > /var/lib/patina/api.pem`);
    await host.refuses(manual.reload).finally(() => host.run("cp api.pem /var/lib/patina/"));
    await host.run(`printf '[log]\\nlevel = "warn"\\n' >> ${configFile}\n${manual.reload}`);
    await host.until("journalctl -u patina | grep 'log level: warn'");
    assert.equal(await mainPid(host), pid);
  });
  await step("the package upgrades a running node", () =>
    checkUpgrade(host, `${manual.upgrade} --reinstall -y`),
  );
  await step("an upgrade that fails for a bad setting can be completed", async () => {
    await host.run(`cp ${configFile} good.toml; echo 'bad = 1' >> ${configFile}`);
    await host.refuses(`${manual.upgrade} --reinstall -y`);
    await checkUpgrade(host, `cp good.toml ${configFile}; dpkg --configure -a`);
  });
  await step("removing and purging the package keep the data", () =>
    checkRemoval(host, `${manual.removePackage} -y\napt purge -y patina`),
  );
}

async function checkUpgrade(host: Guest, command: string): Promise<void> {
  const pid = await mainPid(host);
  await host.run(`${command}\nsystemctl is-active patina`);
  assert.notEqual(await mainPid(host), pid);
  await checkFirstRow(host);
}

async function checkRemoval(host: Guest, command: string): Promise<void> {
  await host.run(command);
  assert.equal(await mainPid(host), "0");
  assert.equal(
    await host.run("find /usr /etc/systemd/system -name 'patina*' ! -name '*.before-upgrade'"),
    "",
  );
  await checkPermissions(host);
}

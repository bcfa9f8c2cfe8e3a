/** A host as a company has it: with an authority, a global name server, script checks and programs that read the file. */
import assert from "node:assert/strict";
import { mainPid, query, type Trial, writeFirstRow } from "./checks.ts";
import type { Guest } from "./guest.ts";
import { manual } from "./manual.ts";

const configFile = "/var/lib/patina/patina.toml";

export async function company(trial: Trial): Promise<void> {
  const { step } = trial;
  const host = await trial.host(1);
  await step("the host has a name server, an authority and a server of the company", async () => {
    await host.run(startNameServer);
    await host.run(startWebServer);
    await host.until("curl -fsS https://intranet.example.org:8443/");
  });
  await step("the package installs", () => host.run(manual.installPackage));
  await step("--resolver is refused without systemd-resolved, and writes nothing", async () => {
    await host.run("systemctl mask --now systemd-resolved");
    const said = await host
      .refuses(`${manual.found} --resolver`)
      .finally(() =>
        host.run("systemctl unmask systemd-resolved; systemctl start systemd-resolved"),
      );
    assert.match(said, /needs systemd-resolved/);
    await host.refuses(`test -e ${configFile}`);
  });
  await step("services resolve beside the company's names", async () => {
    await host.run(defineServices);
    const settings =
      "--set catalog.script_checks=true --set catalog.definition_paths=/etc/patina/d";
    await host.run(`${manual.found} --resolver ${settings}`);
    await writeFirstRow(host);
    await checkResolving(host);
    await host.run(`${manual.found} --resolver ${settings}\n${manual.addResolver}`);
  });
  await step("checks trust the company's authority, and see other users' processes", async () => {
    const passing =
      "SELECT group_concat(service) FROM (SELECT service FROM catalog_health WHERE state = 'passing' ORDER BY 1)";
    await host.until(`${query} "${passing}" | grep -x intranet,names,web`);
    await host.until(`${query} "SELECT output FROM catalog_checks" | grep -i 'self.signed'`);
  });
  await step("busy readers in the group get every answer", () => checkReaders(host));
  await step("services resolve after a restart of the resolver, and of the host", async () => {
    await host.run("systemctl restart systemd-resolved");
    await checkResolving(host);
    await host.run("sync");
    await host.cutPower();
    await host.boot();
    await host.until("systemctl is-active patina");
    await checkResolving(host);
  });
  await step("the company's names resolve while the node is stopped", async () => {
    await host.run("systemctl stop patina; resolvectl flush-caches");
    await host.refuses(manual.resolve);
    await host.run("getent hosts intranet.example.org; systemctl start patina");
    await checkResolving(host);
  });
  await step("the domain can be the company's own, and come from PATINA_ARGS", async () => {
    await host.run(`echo PATINA_ARGS=--set catalog.dns_domain=example.org > /etc/default/patina
      systemctl restart patina`);
    assert.match(await host.refuses("patina doctor"), /run patina setup --resolver/);
    await host.run(`${manual.addResolver}
      getent hosts web.service.dc1.example.org; getent hosts intranet.example.org
      patina doctor | grep 'ok *resolver'
      rm /etc/default/patina; systemctl restart patina
      ${manual.addResolver}`);
  });
  await step("without systemd-resolved, DNS serves resolv.conf on port 53", () =>
    checkPort53(host),
  );
  await step("the package obeys policy-rc.d", async () => {
    const pid = await mainPid(host);
    await host.run(
      "printf '#!/bin/sh\\nexit 101\\n' > /usr/sbin/policy-rc.d; chmod +x /usr/sbin/policy-rc.d",
    );
    const said = await host
      .run(`${manual.upgrade} --reinstall -y`)
      .finally(() => host.run("rm /usr/sbin/policy-rc.d"));
    assert.match(said, /policy-rc\.d forbids/);
    assert.equal(await mainPid(host), pid);
  });
  await step("removing the package gives the resolver back as it was", async () => {
    await checkResolving(host);
    await host.run(`${manual.removePackage} -y`);
    await host.refuses("ip link show dev patina");
    await host.refuses("resolvectl status | grep consul");
    assert.equal(await host.run("find /etc/systemd /usr/lib/systemd -name 'patina*'"), "");
    await host.run("resolvectl flush-caches; getent hosts intranet.example.org");
  });
}

/** It says that no other name exists, as a real one would for the domain `consul`, and logs what it is asked. */
const startNameServer = `
cat > /etc/systemd/system/names.service <<'END'
[Unit]
After=guest.service
[Service]
ExecStart=dnsmasq -k --user=www-data --no-resolv --no-hosts --bind-interfaces --listen-address=10.0.0.1 \\
  --address=/intranet.example.org/10.0.0.1 --address=/#/ --log-queries
[Install]
WantedBy=multi-user.target
END
systemctl --quiet enable --now names
printf '[Resolve]\\nDNS=10.0.0.1\\nDomains=~.\\n' > /etc/systemd/resolved.conf
systemctl restart systemd-resolved`;

/** The server on port 8444 has a stranger's certificate. */
const startWebServer = `
request="openssl req -x509 -newkey ed25519 -nodes"
subject="-subj /CN=intranet -addext subjectAltName=DNS:intranet.example.org"
$request -subj /CN=company -keyout company.key -out /usr/local/share/ca-certificates/company.crt
$request $subject -CA /usr/local/share/ca-certificates/company.crt -CAkey company.key -keyout 8443.pem -out 8443.pem
$request $subject -keyout 8444.pem -out 8444.pem
update-ca-certificates
for port in 8443 8444; do systemd-run openssl s_server -quiet -www -port $port -cert /root/$port.pem; done`;

const every = { interval: "10s", timeout: "60s" };
const services = [
  { name: "web", port: 80 },
  { name: "intranet", check: { http: "https://intranet.example.org:8443/", ...every } },
  { name: "stranger", check: { http: "https://intranet.example.org:8444/", ...every } },
  { name: "names", check: { args: ["pgrep", "-u", "www-data", "dnsmasq"], ...every } },
];
const defineServices = `mkdir -p /etc/patina/d; echo '${JSON.stringify({ services })}' > /etc/patina/d/services.json`;

async function checkResolving(host: Guest): Promise<void> {
  assert.match(await host.until(manual.resolve), /^10\.0\.0\.1\s/);
  await host.run("resolvectl flush-caches; getent hosts intranet.example.org");
  await host.refuses("getent hosts absent.service.consul");
  await host.refuses("journalctl -u names | grep consul");
}

async function checkReaders(host: Guest): Promise<void> {
  const reader = `${manual.readWithRetries}
import os
db = sqlite3.connect("file:/var/lib/patina/state.db?mode=ro", uri=True)
seen = set()
while not os.path.exists("/tmp/written"):
    seen.update(read(db, "SELECT v FROM kv WHERE k = ?", ("a",)))
print("values:", len(seen))`;
  await host.run(`cat > /tmp/reader.py <<'END'\n${reader}\nEND`);
  const said = await host.run(`usermod -aG patina www-data
    for reader in 1 2 3; do runuser -u www-data -- python3 /tmp/reader.py & readers="$readers $!"; done
    trap 'touch /tmp/written' EXIT
    for value in $(seq 100); do
      curl -fsS -o /dev/null http://127.0.0.1:8080/v1/transactions -H "authorization: Bearer $(cat /var/lib/patina/patina.token)" \\
        --json "[\\"UPDATE kv SET v = $value\\"]"
    done
    touch /tmp/written
    for reader in $readers; do wait $reader; done`);
  const counts = [...said.matchAll(/values: (\d+)/g)].map(([, count]) => Number(count));
  assert.ok(counts.length === 3 && counts.every((count) => count > 10), said);
}

async function checkPort53(host: Guest): Promise<void> {
  await host.run(`cp ${configFile} good.toml
    sed -i 's/^dns_addr = .*/${manual.port53Setting}/' ${configFile}
    systemctl restart patina
    mv /etc/resolv.conf /etc/resolv.conf.link
    echo '${manual.resolvConf.replace("10.0.0.53", "10.0.0.1")}' > /etc/resolv.conf`);
  try {
    const lookUp = "getent -s dns hosts";
    assert.match(await host.until(`${lookUp} web.service.consul`), /^10\.0\.0\.1\s/);
    await host.run(`${lookUp} intranet.example.org`);
  } finally {
    await host.run(`mv /etc/resolv.conf.link /etc/resolv.conf
      cp good.toml ${configFile}; systemctl restart patina`);
  }
}

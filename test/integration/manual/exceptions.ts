/** What examples of the manual take for granted, and why some of them cannot run in a test. */

/** Of the one node that pages find at the usual addresses. */
export const givenTables = `
CREATE TABLE services (name TEXT NOT NULL PRIMARY KEY, port INTEGER, version TEXT);
CREATE TABLE orders (id INTEGER PRIMARY KEY, what TEXT, due INTEGER, state TEXT);
CREATE TABLE apps (id INT NOT NULL PRIMARY KEY, name TEXT NOT NULL DEFAULT '');
CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, v TEXT);
CREATE TABLE seat (id INTEGER PRIMARY KEY, buyer TEXT);
CREATE TABLE invoices (id SERIAL PRIMARY KEY, customer TEXT);
CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT);
CREATE TABLE members (id INTEGER PRIMARY KEY, team TEXT, deleted_at TEXT);
CREATE TABLE receipts (id INTEGER PRIMARY KEY, body TEXT);
`;

/** Pages whose programs need their own tables. recipes.test.ts runs them. */
export const recipePages: readonly string[] = [
  "docs/develop/query-builders.md",
  "docs/develop/other-languages.md",
  "docs/develop/embedding.md",
];

/** Shell commands that come before those of a page. */
export const given: Readonly<Record<string, string>> = {
  "docs/reference/configuration.md": `echo 'name = "edge-7"' > node.toml`,
  "docs/start/from/corrosion.md": `
cat > given.ts <<'END'
import { DatabaseSync } from "node:sqlite";
const file = new DatabaseSync("corrosion.db");
file.exec("CREATE TABLE apps (id INT NOT NULL PRIMARY KEY, name TEXT NOT NULL DEFAULT '')");
file.exec("INSERT INTO apps VALUES (1, 'one'), (9007199254740993, 'two')");
END
'${process.execPath}' given.ts`,
  "docs/start/from/sqlite.md": `
cat > given.ts <<'END'
import { DatabaseSync } from "node:sqlite";
const file = new DatabaseSync("shop.db");
file.exec(\`
CREATE TABLE line (n INTEGER PRIMARY KEY, item TEXT NOT NULL REFERENCES item (sku), amount, paid REAL);
CREATE TABLE item (sku TEXT NOT NULL PRIMARY KEY, name TEXT UNIQUE, upper TEXT AS (upper(name)), picture BLOB);
CREATE INDEX by_item ON line (item);
CREATE VIEW sold AS SELECT item, sum(amount) AS amount FROM line GROUP BY item;
CREATE TABLE note (id INTEGER PRIMARY KEY, "the ""text""" TEXT);
CREATE TABLE sales (region TEXT NOT NULL PRIMARY KEY, "2024" INT CHECK ("2024" = 2), "2023" INT CHECK ("2023" = 1));
INSERT INTO sales VALUES ('north', 2, 1);
CREATE VIRTUAL TABLE found USING fts5(name, content='item');
CREATE TRIGGER noted AFTER INSERT ON line BEGIN INSERT INTO note VALUES (NULL, 'line ' || new.n); END;
INSERT INTO item (sku, name, picture) VALUES ('a', 'tea', x'00ff'), ('b', 'milk', NULL);
INSERT INTO line VALUES (1, 'a', 1.0, 2), (9007199254740993, 'b', 7, NULL);
\`);
END
'${process.execPath}' given.ts`,
  "docs/reference/http.md": `patina exec "DELETE FROM services WHERE name = 'web'"`,
  "docs/develop/import.md": `printf 'id,name\\n2,Bob\\n' | gzip > more.csv.gz`,
  "docs/discovery/locks.md": `
patina agent --set name=a --set db.path=a.db --set catalog.enabled=true --set api.addr=127.0.0.1:8080 --set gossip.addr=127.0.0.1:8787 &
until patina agreement init a --prefix locks/; do kill -0 $!; sleep 1; done`,
  "docs/operate/install.md": "patina schema show > schema.sql",
  "docs/develop/only-once.md": "patina exec 'INSERT INTO seat VALUES (7, NULL)'",
};

const service =
  "it changes the system's own folders and services; test/integration/node/service.test.ts has its like";
const guest = "it changes the system; npm run test:guest runs it in a virtual machine";
const proxies = "it runs for ever; test/integration/cli/templates.test.ts does the same";
const deploys = "it takes several hosts and HAProxy; deploy.test.ts runs it";
const dumps = "it needs PostgreSQL; test/integration/postgres/import.test.ts does the same";
const voters =
  "it takes several nodes; test/integration/whole/agreement/operators.test.ts has its like";
const real =
  "it takes real time or several hosts; test/integration/sim/real-run.test.ts has its like";
const joins =
  "it takes several hosts; test/integration/whole/joining/join-tokens.test.ts has its like";
const canaries = "it takes several nodes; test/integration/cluster/canary.test.ts has its like";
const backups =
  "it needs a mounted folder; test/integration/node/continuous-backup.test.ts has its like";
const procedure = "it takes several hosts; procedures.test.ts runs it";
const reverts =
  "it needs a bad write and its name; test/integration/whole/revert.test.ts has its like";
const goesOn = "it goes on until Ctrl-C; test/integration/http/subscriptions.test.ts has its like";

/** By page and first line. Their `patina` commands are still held against the program. */
export const cannotRun: Readonly<Record<string, string>> = {
  "docs/discovery/deploys.md: patina template 'web.liquid:/etc/haproxy/web.cfg:systemctl reload haproxy'":
    deploys,
  "docs/discovery/deploys.md: set -e": deploys,
  "README.md: npm ci && npm start      # install, and run the demo":
    "it installs the project and runs these tests; test/integration/cli/demo.test.ts runs the demo",
  "README.md: npx patina run --use raft.ts --nodes 5 --record failure    # ✗ not linearizable":
    real,
  "README.md: npx patina history people 1     # who changed this row, when, and from what": reverts,
  "docs/operate/revert.md: patina revert fra-1:5812": reverts,
  "docs/operate/revert.md: patina revert --by deploy --since 15m": reverts,
  "docs/simulate/real-nodes.md: patina run --use raft.ts --nodes 5 --record failure": real,
  "docs/develop/custom-policies.md: npm install --save-dev fast-check":
    "it installs a package; test/integration/node/custom-policies.test.ts runs such a module",
  "docs/discovery/voters.md: patina agreement init db-1 db-2 db-3 --prefix locks/ --prefix service/":
    voters,
  "docs/discovery/voters.md: patina agreement recover db-4 db-5 db-6 --old-voters-are-gone":
    procedure,
  "docs/reference/http.md: patina token create app --cluster --read '*' --write kv": procedure,
  "docs/operate/joining.md: patina join-token create --name db-1   # on an issuer; add --issuer if db-1 was one":
    procedure,
  "docs/operate/recover.md: patina join-token create --name db-1   # on an issuer; add --issuer if db-1 was one":
    procedure,
  "docs/operate/recover.md: patina restore s3://backups/payments --dir /var/lib/patina": procedure,
  "docs/operate/security.md: patina tls replace-authority": procedure,
  "docs/start/from/postgresql.md: patina export back.sql --format postgres":
    "it needs PostgreSQL; test/integration/postgres/export.test.ts does the same",
  "docs/start/from/consul.md: consul kv export -http-addr=127.0.0.1:8500 > kv.json":
    "it needs Consul; test/integration/consul/sync.test.ts does the same",
  "docs/start/from/postgresql.md: pg_dump shop -f shop.sql": dumps,
  "docs/develop/live-queries.md: curl -sN http://127.0.0.1:8080/v1/subscriptions -H 'content-type: application/json' \\":
    goesOn,
  'docs/develop/live-queries.md: curl -sN "http://127.0.0.1:8080/v1/subscriptions/$ID?from=3"':
    goesOn,
  'docs/develop/live-queries.md: const query = new URLSearchParams({ query: "SELECT name FROM services WHERE port > ?", params: "[8000]" });':
    "it is for a page in a browser; test/e2e/follow.test.ts has its like",
  "docs/operate/membership.md: patina leave -c node.toml":
    "it needs a peer, and ends the node; test/integration/whole/cluster/life-cycle.test.ts runs it",
  "docs/operate/security.md: patina members revoke edge-7   # on an issuer; elsewhere add --dir, the folder with ca.key":
    "it needs a second member; test/integration/whole/cluster/revoke.test.ts runs it",
  "docs/operate/membership.md: patina members forget edge-7   # its name or gossip address":
    "it needs a dead member; test/integration/whole/cluster/operator-limits.test.ts has one",
  "docs/simulate/real-nodes.md: patina run --use raft.ts --nodes 5 --trace real.ndjson": real,
  "docs/simulate/real-nodes.md: patina tls init --dir certs --cluster lab": real,
  "docs/operate/install.md: npm ci && npm run pack:hosts":
    "it takes minutes; it is a step of each release",
  "docs/operate/install.md: apt install ./patina_VERSION_amd64.deb": guest,
  "docs/operate/install.md: tar -xf patina-VERSION-linux-amd64.tar.xz && patina-VERSION-linux-amd64/install":
    guest,
  "docs/operate/install.md: patina setup --init --cluster payments": guest,
  "docs/operate/install.md: patina join-token create --issuer": guest,
  "docs/operate/install.md: patina setup --join 10.0.0.1 --token TOKEN": guest,
  "docs/operate/install.md: usermod -aG patina www-data": guest,
  "docs/operate/install.md: install -o patina -m 600 api.pem api.key /var/lib/patina/": guest,
  "docs/operate/install.md: patina setup": guest,
  "docs/operate/service.md: systemctl reload patina": guest,
  "docs/operate/service.md: patina setup --resolver": guest,
  "docs/operate/service.md: getent hosts web.service.consul": guest,
  "docs/operate/service.md: systemctl stop patina": guest,
  "docs/operate/service.md: apt remove patina": guest,
  "docs/operate/service.md: /usr/local/lib/patina/install --remove": guest,
  "docs/operate/service.md: podman build --format docker -f packaging/Dockerfile -t patina .":
    guest,
  "docs/operate/install.md: APP_TOKEN=$(patina token create app --cluster --read kv --write kv)":
    "it needs an issuer; procedures.test.ts has its like",
  "docs/operate/joining.md: patina join-token create                                            # on an issuer":
    joins,
  "docs/operate/canaries.md: patina canary start kv": canaries,
  "docs/operate/canaries.md: patina canary release kv": canaries,
  "docs/operate/backup.md: patina backup /mnt/backups/": backups,
  "docs/operate/backup.md: patina backup verify /mnt/backups/": backups,
  "docs/operate/recover.md: patina members revoke db-1   # and likewise db-2 and db-3": procedure,
  "docs/operate/recover.md: patina backup list /var/backups/patina":
    "it needs backups; test/integration/cli/import.test.ts has its like",
  "docs/operate/recover.md: patina restore /var/backups/patina --at '2026-12-24 03:00' --dir old":
    "it needs backups; test/integration/cli/import.test.ts has its like",
  "docs/operate/recover.md: cp /mnt/safe/* /var/lib/patina/": procedure,
  "docs/operate/recover.md: patina agent --dir /var/lib/patina --join 10.0.0.4 --token TOKEN":
    procedure,
  "docs/operate/recover.md: patina members forget 10.0.0.2:8787 --force":
    "it needs lost members; procedures.test.ts has its like",
  "docs/operate/upgrade.md: apt install ./patina_VERSION_amd64.deb": guest,
  "docs/operate/backup.md: systemctl stop patina": service,
  "docs/operate/backup.md: patina reseed --join 3141592653 s3://backups/payments --at '2026-12-24 03:00'":
    procedure,
  "docs/discovery/templates.md: patina template --check 'sh check-upstreams.sh' 'upstreams.liquid:/etc/nginx/conf.d/upstreams.conf:nginx -s reload'":
    proxies,
  "docs/discovery/templates.md: patina template --check 'haproxy -c -f /etc/haproxy/haproxy.cfg -f \"$NEW_FILE\"' backends.liquid:/etc/haproxy/backends.cfg:'systemctl reload haproxy'":
    proxies,
};

/**
 * The console's pictures in the manual, from three real nodes. With PATINA_SHOTS_PNG=FOLDER it also writes every page
 * there, on a laptop and a phone, light and dark, and with a member down.
 */
import { join } from "node:path";
import type { BrowserContextOptions, Page } from "playwright-core";
import { PatinaClient } from "../../runtime/client/client.ts";
import { LocalCluster } from "../../runtime/lab/cluster/local-cluster.ts";
import type { NodeProcess } from "../../runtime/lab/cluster/node-process.ts";
import { ensureBundle } from "../../runtime/front/http/pages/bundle.ts";
import { launch } from "./browser.ts";

const schema = `
CREATE TABLE machines (id INTEGER PRIMARY KEY, app TEXT NOT NULL REFERENCES apps ON DELETE CASCADE, region TEXT NOT NULL, state TEXT NOT NULL DEFAULT 'created',
  memory_mb INTEGER, load REAL, started_at DATETIME);
CREATE INDEX machines_app ON machines (app, state);
CREATE TABLE apps (name TEXT NOT NULL PRIMARY KEY, domain TEXT, icon BLOB, public BOOLEAN DEFAULT 1, since DATE, env JSON);
CREATE TABLE volumes (machine INTEGER NOT NULL, path TEXT NOT NULL, size_gb INTEGER, PRIMARY KEY (machine, path));
CREATE VIEW busy_machines AS SELECT id, app, load FROM machines WHERE load > 0.8;`;
const apps = `INSERT INTO apps (name, since, env) SELECT value, '2026-02-24', '{"PORT": 8080}'
  FROM json_each('["web","api","worker","search","billing"]')`;
const machines = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2400)
INSERT INTO machines SELECT i, '["web","api","worker","search","billing"]' ->> (i * i * 3 % 11 % 5), '["ams","iad","syd"]' ->> (i * 5 / 3 % 3),
  iif(i % 7 = 0, 'stopped', 'started'), 256 << (i * 3 % 4), iif(i % 7 = 0, NULL, (i * 37 % 100) / 100.0),
  datetime(1772000000 + i * 4271, 'unixepoch') FROM n`;
const regions = ["ams", "iad", "syd"];
const laptop = { viewport: { width: 1280, height: 600 } };
const phone = { viewport: { width: 390, height: 760 }, isMobile: true, hasTouch: true };

async function typeSql(page: Page, sql: string): Promise<void> {
  await page.getByRole("textbox", { name: "SQL" }).fill(sql);
  await page.getByRole("button", { name: "Run" }).click();
}

const shots: Readonly<Record<string, readonly [link: string, act: (page: Page) => Promise<void>]>> =
  {
    tables: [
      "tables/machines",
      async (page) => {
        await page.locator("tbody tr").nth(3).locator("td").nth(4).click();
        await page.getByText("Written by").waitFor();
      },
    ],
    row: [
      "tables/machines?where=app&is=%3D&value=api&sort=load",
      (page) => page.getByTitle("Open the row").first().click(),
    ],
    history: [
      "tables/machines",
      async (page) => {
        await page.getByTitle("Open the row").nth(1).click();
        await page.getByText("reaches back").waitFor();
      },
    ],
    changes: ["tables/machines", (page) => page.getByRole("button", { name: "History" }).click()],
    fields: ["tables/apps", (page) => page.getByTitle("Open the row").first().click()],
    definition: [
      "tables/machines",
      async (page) => {
        await page.getByRole("button", { name: "Definition" }).click();
        await page.getByText("Indexes").scrollIntoViewIfNeeded();
      },
    ],
    delete: [
      "tables/apps",
      async (page) => {
        await page.locator("tbody td").nth(1).press("Delete");
        await page.getByRole("dialog").waitFor();
      },
    ],
    plan: [
      "sql",
      async (page) => {
        await typeSql(
          page,
          "ALTER TABLE machines ADD image TEXT;\nALTER TABLE machines DROP memory_mb;",
        );
        await page.getByRole("dialog").waitFor();
      },
    ],
    aside: ["tables/apps", (page) => page.getByRole("button", { name: "Review" }).click()],
    sql: [
      "sql",
      (page) =>
        typeSql(
          page,
          "-- by app\nSELECT app, count(*), avg(load) FROM machines WHERE state = 'started' GROUP BY app;\nSELECT app, FROM machines;",
        ),
    ],
    cluster: ["cluster", (page) => page.waitForTimeout(4000)],
    services: ["services", (page) => page.getByText("Instances", { exact: true }).waitFor()],
  };

await ensureBundle();
await using cluster = await LocalCluster.create({
  nodes: regions.map((region) => `${region}-1`),
  schema,
  settings: { "catalog.datacenter": "dc1" },
});
const browser = await launch();
try {
  for (const [i, region] of regions.entries())
    await cluster.start(i, ["--set", `gossip.region=${region}`]);
  const { nodes } = cluster;
  const [first, second, third] = nodes as [NodeProcess, NodeProcess, NodeProcess];
  await second.transact([apps, machines], "?wait=2&wait_timeout=60");
  await third.transact(
    ["UPDATE machines SET memory_mb = 4096 WHERE id = 2"],
    "?wait=2&wait_timeout=60",
  );
  await second.transact(
    ["UPDATE machines SET region = 'syd' WHERE app = 'api'"],
    "?wait=2&wait_timeout=60",
  );
  const shoot = async (name: string, look: BrowserContextOptions, path: string): Promise<void> => {
    const [link, act] = shots[name] ?? [];
    const page = await browser.newPage(look);
    await page.goto(`${first.api}/ui/#/${link}`);
    await act?.(page);
    await page.waitForTimeout(700);
    await page.screenshot({ path });
    await page.close();
  };
  const pictures = {
    tables: "console.png",
    history: "console-history.png",
    plan: "console-plan.png",
  };
  for (const [name, file] of Object.entries(pictures)) {
    await shoot(name, laptop, join(import.meta.dirname, "../../docs/pictures", file));
    process.stdout.write(`docs/pictures/${file}\n`);
  }
  const preview = process.env["PATINA_SHOTS_PNG"];
  if (preview !== undefined) {
    for (const [i, { api }] of nodes.entries()) {
      const client = new PatinaClient({ address: api });
      for (const name of ["web", "api", "search"].slice(0, i + 1))
        await client.changeServices("register", { service: { name, port: 8080, tags: ["v2"] } });
      if (i === 0) {
        await client.execute(
          "INSERT INTO apps (name, domain, icon) VALUES ('site', 'example.org', x'89504e47'), ('www', 'example.org', NULL)",
        );
        const text = `${schema} CREATE UNIQUE INDEX apps_domain ON apps (domain);`;
        await client.applySchema([{ name: "schema.sql", text }], { allowDestructive: true });
      }
      client.close();
    }
    await third.end("SIGKILL");
    for (const [size, look] of Object.entries({ laptop, phone }))
      for (const colorScheme of ["light", "dark"] as const)
        for (const name of Object.keys(shots))
          await shoot(
            name,
            { ...look, colorScheme },
            join(preview, `console-${size}-${colorScheme}-${name}.png`),
          );
  }
} finally {
  await browser.close();
}

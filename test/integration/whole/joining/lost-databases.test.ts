/** Hosts that joined by token, and whose databases are lost. */
import { appendFileSync, cpSync, globSync, rmSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { withoutSilentMs } from "../../../../core/life-cycle/arrival.ts";
import type { WholeHost } from "../../../../runtime/lab/whole/hosts/host.ts";
import { simulated, sleep } from "../../../support/whole-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import { start } from "../../../support/whole/steps.ts";
import { awaitRow, keysOf, newHost, pathOf, read, write } from "./hosts.ts";

function remove(host: WholeHost, pattern: string): void {
  for (const file of globSync(pathOf(host, pattern))) rmSync(file, { recursive: true });
}

/** Each host has written a row, and all are stopped. Only the member has a schema file. */
async function afterLoss() {
  const [founder, member, survivor] = [newHost(), newHost(), newHost()];
  await start(founder, ["--init", "--name", "founder"]);
  writeFileSync(pathOf(founder, "kv.sql"), "CREATE TABLE kv (id SERIAL PRIMARY KEY, k TEXT);");
  expect((await founder.run("schema", "apply", "kv.sql")).code).toBe(0);
  const joining = ["--join", founder.address, "--token", read(founder, "join.token").trim()];
  await start(member, [...joining, "--name", "member"]);
  await start(survivor, [...joining, "--name", "survivor"]);
  for (const [i, host] of [founder, member, survivor].entries()) {
    await write(host, `row ${i}`);
    await awaitRow(survivor, `row ${i}`);
  }
  // It saves its list of members, by which it admits a seed that has been emptied.
  await survivor.stop("SIGTERM");
  await Promise.all([founder.stop("SIGKILL"), member.stop("SIGKILL")]);
  for (const host of [founder, member]) remove(host, "state.db*");
  return { founder, member, survivor };
}

test("RD07: a founder that remembers its members waits for the one that has the data", () =>
  simulated(async () => {
    const { founder, member, survivor } = await afterLoss();
    const contacts = { issuers: [], others: [member.address, survivor.address] };
    writeFileSync(pathOf(founder, "contacts-state.db.json"), JSON.stringify(contacts));
    const ready = Promise.all([start(member), start(founder)]);
    const why = async () => (await founder.get("/readyz")).text;
    await poll(why).toContain(`waiting for ${survivor.address}`);
    const insert = ["INSERT INTO kv (k) VALUES ('row 3')"];
    // The founder lacks the table, but must not blame the statement.
    const refused = await founder.post("/v1/transactions?timeout=1", insert);
    expect([refused.status, refused.text]).toEqual([503, expect.stringContaining("joined")]);
    await sleep(withoutSilentMs + 1000);
    for (const host of [founder, member]) expect((await host.get("/readyz")).status).toBe(503);
    const held = founder.post("/v1/transactions", ["UPDATE kv SET k = k"]);
    await Promise.all([start(survivor), ready]);
    expect((await held).status).toBe(200);
    await write(founder, "row 3");
    await awaitRow(member, "row 3");
    for (const host of [founder, member])
      expect(await keysOf(host)).toEqual(["row 0", "row 1", "row 2", "row 3"]);
  }));

test("a founder gives keys again when it has forgotten all members that it remembers", () =>
  simulated(async () => {
    const { founder, member } = await afterLoss();
    const contacts = { issuers: [], others: [member.address] };
    writeFileSync(pathOf(founder, "contacts-state.db.json"), JSON.stringify(contacts));
    const ready = start(founder);
    const forget = async () =>
      (await founder.run("members", "forget", member.address, "--force")).code;
    await poll(forget).toBe(0);
    await ready;
    expect((await founder.run("schema", "apply", "kv.sql")).code).toBe(0);
    await write(founder, "row 3");
  }));

test("hosts that only a backup knows are forgotten by name, also if a new host has their address", () =>
  simulated(async () => {
    const { founder, member, survivor } = await afterLoss();
    const target = "/backups/";
    appendFileSync(
      pathOf(survivor, "patina.toml"),
      `\n[backup]\ntarget = ${JSON.stringify(target)}\n`,
    );
    survivor.machine.disk.makeFolder(target);
    expect(await survivor.run("backup")).toMatchObject({ code: 0 });
    expect((await founder.run("backup")).stderr).toContain("or set backup.target");

    const [first, second] = [newHost(), newHost()];
    member.machine.powerOff();
    second.machine.ip = member.machine.ip;
    cpSync(pathOf(survivor, target), pathOf(first, target), { recursive: true });
    expect(await first.run("restore", target, "--dir", ".")).toMatchObject({ code: 0 });
    await start(first, ["--init", "--name", "first"]);
    const token = read(first, "join.token").trim();
    await start(second, ["--join", first.address, "--token", token, "--name", "second"]);
    const forget = (name: string) => first.run("members", "forget", name);
    await poll(async () => (await forget(member.address)).stderr).toContain(
      `give ${member.address}/member`,
    );
    expect((await forget("founder")).stdout).toBe(`forgot founder at ${founder.address}\n`);
    expect((await forget("member")).stdout).toBe(`forgot member at ${member.address}/member\n`);
    await write(first, "row 3");
    await awaitRow(second, "row 3");
  }));

test("LN07: a node that cannot apply its side's rows does not carry them into another cluster", () =>
  simulated(async () => {
    const { founder, member, survivor } = await afterLoss();
    remove(founder, "contacts-*");
    await Promise.all([start(member), start(founder)]);
    await write(member, "row of the second cluster");
    await poll(() => founder.log).toContain("no table kv here");
    survivor.start();
    const refusal = new RegExp(`${founder.address}.*another cluster`);
    await poll(() => survivor.log).toMatch(refusal);
    expect(await keysOf(survivor)).toEqual(["row 0", "row 1", "row 2"]);
    await founder.stop("SIGKILL");
    survivor.log = "";
    await Promise.all([start(founder), survivor.stop("SIGKILL")]);
    survivor.start();
    await poll(() => survivor.log).toMatch(refusal);
    expect(await keysOf(survivor)).toEqual(["row 0", "row 1", "row 2"]);
  }));

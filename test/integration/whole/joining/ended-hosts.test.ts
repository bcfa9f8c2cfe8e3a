/** Hosts that joined by token, and are then lost, replaced, revoked or removed. Nobody forgets a member. */
import { rmSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { WholeHost } from "../../../../runtime/lab/whole/hosts/host.ts";
import { kvSchema } from "../../../support/kv-schema.ts";
import { simulated, sleep } from "../../../support/whole-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import { command, start } from "../../../support/whole/steps.ts";
import { awaitRow, keysOf, newHost, pathOf, read, write } from "./hosts.ts";

async function joined(issuer: WholeHost, name: string, token: string): Promise<WholeHost> {
  const host = newHost();
  await start(host, ["--join", issuer.address, "--token", token, "--name", name]);
  return host;
}

async function founded<Name extends string>(...names: Name[]) {
  const issuer = newHost();
  writeFileSync(pathOf(issuer, "kv.sql"), kvSchema);
  await start(issuer, ["--init", "--name", "issuer", "--set", "db.schema_paths=kv.sql"]);
  const hosts = { issuer } as Record<Name | "issuer", WholeHost>;
  for (const name of names) {
    hosts[name] = await joined(issuer, name, read(issuer, "join.token").trim());
    await write(hosts[name], name);
    await awaitRow(issuer, name);
  }
  return hosts;
}

async function absentAt(host: WholeHost): Promise<string[]> {
  const { absent } = JSON.parse(await command(host, "members", "--json")) as {
    absent: { name: string; state: string }[];
  };
  return absent.map(({ name, state }) => `${name} ${state}`).sort();
}

test("MR03: patina members says until when the cluster waits for each absent member", () =>
  simulated(async () => {
    const { issuer, lost, stopped } = await founded("lost", "stopped");
    await stopped.stop("SIGTERM");
    await lost.stop("SIGKILL");
    await poll(() => absentAt(issuer)).toEqual(["lost down", "stopped left"]);
    const absent = JSON.parse((await issuer.get("/v1/members/absent")).text) as {
      since: string;
      waits: Record<string, string | null>;
    }[];
    const days = absent.map(({ since, waits }) =>
      Object.values(waits).map(
        (until) => until && Math.round((Date.parse(until) - Date.parse(since)) / 86_400_000),
      ),
    );
    expect(days).toEqual([
      [null, 7, 49],
      [1, 7, 49],
    ]);
    expect((await issuer.run("members")).stderr).toMatch(
      /^lost +\S+ +down( +[\d-]{10} [\d:]{5}){4}$/m,
    );
  }));

test("MR05: a host that is replaced at another address is not waited for, also by a member that was off", () =>
  simulated(async () => {
    const { issuer, old, off } = await founded("old", "off");
    await off.stop("SIGTERM");
    await old.stop("SIGKILL");
    await poll(() => absentAt(issuer)).toContain("old down");
    const token = await command(issuer, "join-token", "create", "--name", "old");
    const next = await joined(issuer, "old", token);
    await poll(() => absentAt(issuer)).toEqual(["off left"]);
    // Its own end does not depend on its successor.
    await next.stop("SIGTERM");
    await start(off);
    await poll(() => absentAt(off)).toEqual(["old left"]);
    const decide = () => off.write(["UPDATE kv SET v = random()"], "?wait=decided&wait_timeout=2");
    await poll(decide).toMatchObject({ status: 200 });
  }));

test("MR05, TU10: a host that a minority has replaced still counts, and a refusal tells it from its successor", () =>
  simulated(async () => {
    const { issuer, old, lost } = await founded("old", "lost");
    await Promise.all([old.stop("SIGKILL"), lost.stop("SIGKILL")]);
    await poll(() => absentAt(issuer)).toEqual(["lost down", "old down"]);
    const token = await command(issuer, "join-token", "create", "--name", "old");
    const next = await joined(issuer, "old", token);
    for (const host of [next, issuer]) {
      const { message } = await host.session("migrate").ask("INSERT INTO kv (k) VALUES ('seed')");
      expect(message).toContain(`the former old at ${old.address} (down)`);
      expect(message).toMatch(/[:,] lost \(down\)/);
    }
  }));

test("MR05: a revoked host is not waited for, although another member is down", () =>
  simulated(async () => {
    const { issuer, stolen, lost } = await founded("stolen", "lost", "a", "b");
    await Promise.all([stolen.stop("SIGKILL"), lost.stop("SIGKILL")]);
    await poll(() => absentAt(issuer)).toEqual(["lost down", "stolen down"]);
    await issuer.run("members", "revoke", "stolen");
    await poll(() => absentAt(issuer)).toEqual(["lost down"]);
  }));

test.each(["SIGTERM", "SIGKILL"] as const)(
  "RV09: a revoked host takes no writes when it starts alone after %s",
  (signal) =>
    simulated(async () => {
      const { issuer, stolen } = await founded("stolen");
      await command(issuer, "members", "revoke", "stolen");
      const readiness = async () => (await stolen.get("/readyz")).text;
      await poll(readiness).toContain("revoked");
      await Promise.all([stolen.stop(signal), issuer.stop("SIGTERM")]);
      stolen.start();
      await sleep(20_000);
      expect(await readiness()).toContain("revoked");
      expect((await stolen.write(["INSERT INTO kv (k) VALUES ('late')"])).status).toBe(503);
    }),
);

test("DE05: a host that has left is refused by every member, also by one that was off, until it joins with a new key", () =>
  simulated(async () => {
    const { issuer, gone, off } = await founded("gone", "off");
    await off.stop("SIGTERM");
    expect(await command(gone, "leave")).toMatch(/key is void; not confirmed by off/);
    await poll(() => absentAt(issuer)).toEqual(["off left"]);
    await start(off, []);
    await write(issuer, "later");
    await awaitRow(off, "later");
    rmSync(pathOf(gone, "state.db-left"));
    expect(await gone.run("agent")).toMatchObject({
      code: 3,
      stderr: expect.stringMatching(/key is void.*--name gone/) as string,
    });

    // As in a copy of the folder from before it left.
    rmSync(pathOf(gone, "decrees-state.db.json"));
    await issuer.stop("SIGKILL");
    gone.args = ["--join", off.address];
    gone.start();
    await sleep(60_000);
    await start(issuer, []);
    await sleep(60_000);
    expect(await keysOf(gone)).not.toContain("later");
    expect((await gone.status()).problems).toContainEqual(
      expect.objectContaining({ code: "key_void" }),
    );
    await expect(write(gone, "refused")).rejects.toThrow(/key is void/);

    await gone.stop("SIGTERM");
    rmSync(pathOf(gone, "node.pem"));
    const token = await command(issuer, "join-token", "create", "--name", "gone");
    await start(gone, ["--join", issuer.address, "--token", token]);
    await awaitRow(gone, "later");
    await write(gone, "back");
    await awaitRow(off, "back");
  }));

test("MR02: a host that has left since the backup stays gone after a reseed", () =>
  simulated(async () => {
    const { issuer, gone, other } = await founded("gone", "other");
    await command(issuer, "backup", "copy.db");
    await command(gone, "leave");
    await sleep(5000);
    await Promise.all([issuer.stop(), other.stop()]);
    const reseeded = await command(issuer, "reseed", "copy.db", "--json");
    const { reseed_id: id } = JSON.parse(reseeded) as { reseed_id: number };
    await command(other, "reseed", "--join", String(id));
    issuer.args = [];
    issuer.start();
    await start(other, []);
    await sleep(90_000);
    for (const host of [issuer, other])
      expect([await absentAt(host), await host.problems()]).toEqual([[], []]);
  }));

test("DE06: an issuer that renews certificates for longer keeps a void key for longer", () =>
  simulated(async () => {
    const issuer = newHost();
    await start(issuer, ["--init", "--set", "issuer.renew_expired=365d"]);
    await command(await joined(issuer, "gone", read(issuer, "join.token").trim()), "leave");
    await poll(() => JSON.parse(read(issuer, "decrees-state.db.json")) as unknown).toMatchObject([
      { body: String(365 * 86_400_000) },
    ]);
  }));

test("DE05: a member that reaches no other stays, and a forced leave says that its key is still valid", () =>
  simulated(async () => {
    const { issuer } = await founded<never>();
    const alone = await joined(issuer, "alone", read(issuer, "join.token").trim());
    await issuer.stop("SIGTERM");
    expect((await alone.run("leave")).stderr).toContain("no other running member could learn");
    expect(await command(alone, "leave", "--force")).toContain("patina members revoke alone");
  }));

/**
 * Hosts of a cluster that release 0.4.0 has founded are upgraded. There they have merged the tags "a" and "b" under a
 * custom policy, and have revoked a third host. Each test builds on those before it.
 */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { unpackStored } from "../../releases/stored-files.ts";
import { type Host, hostMaker } from "../joining/hosts.ts";

const newHost = hostMaker();
const founder = await newHost();
const member = await newHost();
const newcomer = await newHost();
const withPolicy = ["--set", "db.merge_modules=tags.ts"];
const policyFile = join(import.meta.dirname, "../../../experiments/examples/tags.ts");
for (const { dir } of [founder, member, newcomer]) cpSync(policyFile, join(dir, "tags.ts"));
unpackStored("0.4.0-hosts", founder.dir, "founder");
unpackStored("0.4.0-hosts", member.dir, "member");

function joinAs(name: string): string[] {
  const token = founder.read("join.token").trim();
  return ["--join", founder.gossip, "--token", token, "--name", name, ...withPolicy];
}

async function addTag(host: Host, id: string): Promise<void> {
  const upsert = "INSERT INTO photo VALUES (1, ?) ON CONFLICT DO UPDATE SET tags = excluded.tags";
  const answer = await host.ask("/v1/transactions", [[upsert, [JSON.stringify({ [id]: "red" })]]]);
  expect(answer.status, await answer.text()).toBe(200);
}

async function awaitTags(hosts: readonly Host[], ids: string): Promise<void> {
  const query = "SELECT group_concat(key) FROM photo, json_each(tags)";
  for (const host of hosts) {
    const answer = async () => (await host.ask("/v1/queries?allow_incomplete=true", query)).text();
    await expect.poll(answer).toContain(`["${ids}"]`);
  }
}

describe("hosts of 0.4.0", () => {
  test("an upgraded member has its rows and the revocation from its own folder", async () => {
    // Its folder is a copy, so it is not ready until it has met the founder.
    member.launch([...withPolicy, "--set", `gossip.bootstrap=${founder.gossip}`]);
    await awaitTags([member], "a,b");
    await expect.poll(() => member.metric("revoked_members")).toBe(1);
  });

  test("the upgraded founder admits a host with the old token, and all merge under the policy", async () => {
    founder.launch([...withPolicy, "--set", "db.schema_paths=schema.sql"]);
    // As after any restore of all hosts at new addresses.
    const forget = { name: "127.0.77.2:8787", force: true };
    await expect.poll(async () => (await founder.ask("/v1/members/forget", forget)).ok).toBe(true);
    for (const host of [founder, member])
      await expect.poll(async () => (await host.ask("/readyz")).ok).toBe(true);
    await addTag(member, "c");
    await newcomer.start(joinAs("newcomer"));
    await addTag(newcomer, "d");
    await awaitTags([founder, member, newcomer], "a,b,c,d");
    for (const host of [founder, newcomer])
      await expect.poll(() => host.metric("revoked_members")).toBe(1);
  });
});

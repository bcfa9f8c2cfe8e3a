/** The voters' main conversations. `npx vitest run test/golden --update` records them anew; review the diff. */
import { expect, test } from "vitest";
import type { AgreementEffect, AgreementMessage } from "../../core/agreement/messages.ts";
import type { Change, Position } from "../../core/agreement/state.ts";
import { Cluster, outcome, set } from "../unit/core/agreement/cluster.ts";

const at = ({ term, index }: Position): string => `${term}/${index}`;

function changeText({ table, name, value }: Change): string {
  if (table !== "group" || value === null) return `${table} ${name}`;
  const [voters, wanted] = [value.voters, value.wanted].map((all) => all.map(({ address }) => `n${address}`).join());
  return `voters ${voters} wanted ${wanted}`;
}

function messageText(message: AgreementMessage): string {
  const words: string[] = [message.kind];
  if ("term" in message) words.push(`term=${message.term}`);
  if ("round" in message) words.push(`round=${message.round}`);
  if ("position" in message) words.push(`at=${at(message.position)}`);
  if (message.kind === "request") words.push(message.command.op);
  if (message.kind === "append")
    for (const { base, position, changes } of message.entries)
      words.push(`[${at(base)} to ${at(position)}: ${changes.map(changeText).join("; ") || "no-op"}]`);
  return words.join(" ");
}

/** Records the nodes that are not cut off, while `act` runs. */
async function expectTranscript(name: string, cluster: Cluster, act: () => void): Promise<void> {
  const nodes = [0, 1, 2, 3, 4].map((n) => cluster.node(n));
  const roles = nodes.map(({ role }) => role);
  const textOf = (effect: AgreementEffect): string => {
    if (effect.type === "send") return `-> n${effect.to} ${messageText(effect.message)}`;
    if (effect.type === "answer") return `answers ${outcome(effect.result)}`;
    if (effect.type === "committed") return `commits ${at(effect.stamp)}`;
    if (effect.type === "dropped") return `drops a message: ${effect.why}`;
if (effect.type === "copy") return "is a copy";
 if (effect.type === "deposed") return "steps down";
    const { term, vote } = effect.hardState;
    const chosen = vote === "" ? "none" : `n${nodes.findIndex(({ status }) => status.id === vote)}`;
    return `writes term=${term} vote=${chosen} at=${at(effect.position)}`;
  };
  let text = "";
  cluster.observe = (effects, n, event) => {
    if (cluster.cutOff.has(n)) return;
    const { role } = cluster.node(n);
    const lines = effects.map(textOf);
    if (role !== roles[n]) lines.splice(role === "follower" ? lines.indexOf("steps down") + 1 : 0, 0, `becomes ${role}`);
    if (event.type === "stored") lines.unshift("has synced");
    roles[n] = role;
    for (const line of lines) text += `${String(cluster.nowMs).padStart(5)} ms  n${n} ${line}\n`;
  };
  act();
  await expect(text).toMatchFileSnapshot(`./agreement/${name}.txt`);
}

test("AG01, AG03: the leader is cut off, and the others elect a new one", async () => {
  const cluster = new Cluster();
  cluster.cutOff.add(0);
  await expectTranscript("election", cluster, () => {
    while (cluster.leader < 0 && cluster.nowMs < 5000) cluster.pass(50);
  });
});

test("AG09: a leader that is stopped commits its open round, and hands over", async () => {
  const cluster = new Cluster();
  await expectTranscript("handover", cluster, () => {
    cluster.begin(set("k1"));
    cluster.begin(set("k2"));
    cluster.post(0, { type: "resign" });
    cluster.pass(0);
  });
});

test("AG08: a learner gets a snapshot and a vote, and then the voter that it replaces is removed", async () => {
  const cluster = new Cluster();
  const replace = cluster.configure([0, 1, 3]);
  await expectTranscript("change-of-voters", cluster, () => cluster.ask(replace, 0, 100));
});

/**
 * Histories as text, such as `A upsert a=1 delete b @20; B take A0 A; A round BC; A forget; join B`. Each step names its
 * node and its type, then what it needs: a peer, an actor and a peer, other members, or a key. The last names the winner.
 */
import type { Setup, Step, Write } from "./cluster.ts";
import type { History } from "./histories.ts";
import type { Verb } from "./statements.ts";

function wordsOf(step: Step): string[] {
  switch (step.type) {
    case "write":
      return [
        ...step.statements.map(({ verb, key, value }) => `${verb} ${key}=${value}`),
        ...(step.scope === "regional" ? ["regional"] : []),
        ...(step.needsSchema ? ["new-column"] : []),
        ...(step.clock === 0 ? [] : [`@${step.clock}`]),
      ];
    case "pull":
    case "rejoin":
    case "fetch":
      return [step.type, step.from];
    case "take":
      return [step.type, step.actor, step.from];
    case "round":
    case "rekey":
      return [step.type, step.others.join("")];
    case "sweep":
      return [step.type, step.key ?? ""];
    default:
      return [step.type];
  }
}

export function format({ setup, steps, winner }: History): string {
  const texts = steps.map((step) => [step.at, ...wordsOf(step)].join(" ").trim());
  return [...texts, `join ${setup.nodes[winner]}`].join("; ");
}

function parseWrite(at: string, text: string): Write {
  const matches = [...text.matchAll(/(upsert|replace|delete|reset) (\w+)(?:=(\d+))?/g)];
  if (matches.length === 0) throw new Error(`not a step: ${text}`);
  const statements = matches.map(([, verb, key = "", value = "0"]) => ({
    verb: verb as Verb,
    key,
    value: Number(value),
  }));
  const scope = text.includes("regional") ? "regional" : "shared";
  const clock = Number(/@(-?\d+)/.exec(text)?.[1] ?? 0);
  return { type: "write", at, scope, statements, clock, needsSchema: text.includes("new-column") };
}

function parseStep(text: string): Step {
  const [at = "", type = "", first = "", second = ""] = text.split(" ");
  switch (type) {
    case "pull":
    case "rejoin":
    case "fetch":
      return { type, at, from: first };
    case "take":
      return { type, at, actor: first, from: second };
    case "round":
    case "rekey":
      return { type, at, others: first.split("") };
    case "sweep":
      return first === "" ? { type, at } : { type, at, key: first };
    case "propose":
    case "shrink":
    case "strip":
    case "forget":
    case "install":
    case "release":
    case "upgrade":
      return { type, at };
    default:
      return parseWrite(at, text);
  }
}

export function parse(setup: Setup, text: string): History {
  const texts = text.split(";").map((step) => step.trim());
  const winner = setup.nodes.indexOf(texts.pop()?.at(-1) ?? "");
  return { setup, steps: texts.map(parseStep), winner };
}

/** Waits for the list of problems in `/v1/status` to change. */
import type { ProblemCode } from "../../../../runtime/engine/observe/problem.ts";
import type { WholeHost } from "../../../../runtime/lab/whole/hosts/host.ts";
import { poll } from "../../../support/whole/poll.ts";

const patience = { timeout: 600_000 };

async function linesOf(host: WholeHost): Promise<string> {
  return (await host.problems()).map(({ code, message }) => `${code}: ${message}`).join("\n");
}

/** @param part of the problem's message */
export function lists(host: WholeHost, code: ProblemCode, part = ""): Promise<void> {
  return poll(() => linesOf(host), patience).toMatch(
    new RegExp(`^${code}: .*${RegExp.escape(part)}`, "m"),
  );
}

export async function listNothing(...hosts: WholeHost[]): Promise<void> {
  for (const host of hosts) await poll(() => linesOf(host), patience).toBe("");
}

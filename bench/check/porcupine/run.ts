/** Runs Porcupine, an outside checker of linearizability, on histories whose values are text. */
import { execFileSync, spawnSync } from "node:child_process";
import type { Operation } from "../../../sim/history/operation.ts";

const cwd = import.meta.dirname;

export function whyNoPorcupine(): string | null {
  const { error, status, stderr } = spawnSync("go", ["mod", "download"], {
    cwd,
    timeout: 60_000,
    encoding: "utf8",
  });
  if (error !== undefined && "code" in error && error.code === "ENOENT")
    return "Go is not installed";
  return status === 0
    ? null
    : `the Go module cannot be downloaded: ${error?.message ?? stderr.trim()}`;
}

/** @param limitSeconds for each history; 0 for none */
export function porcupine(
  histories: readonly Operation[][],
  limitSeconds = 0,
): { verdict: string; ms: number }[] {
  const asText = (call: Operation) => {
    const [value, to] = [call.value].flat();
    return { ...call, value, to, result: [call.result].flat().join("") };
  };
  const input = JSON.stringify(histories.map((history) => history.map(asText)));
  const printed = execFileSync("go", ["run", ".", `${limitSeconds}s`], {
    cwd,
    input,
    encoding: "utf8",
  });
  return printed
    .trim()
    .split("\n")
    .map((line) => {
      const [word = "", ms] = line.toLowerCase().split(" ");
      return { verdict: word === "illegal" ? "violation" : word, ms: Number(ms) };
    });
}

/** Addresses that a node meets on real networks and tests on loopback do not have. */
import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { skipFor } from "../../support/needs.ts";

/** Why it cannot be tried here; null: it can. */
function whyNot(): string | null {
  if (process.platform !== "linux") return "network namespaces are Linux's";
  if (process.getuid?.() !== 0) return "raw sockets and network namespaces take root";
  try {
    execFileSync("unshare", ["-n", "sh", "-c", "ip link set lo up && python3 -c ''"]);
    return null;
  } catch (error) {
    return `it takes unshare, ip and python3: ${(error as Error).message.trim()}`;
  }
}

test(
  "peers with link-local addresses work, and a packet from port 0 does no harm",
  skipFor(whyNot()),
  () => {
    const script = fileURLToPath(new URL("./strange-sources.ts", import.meta.url));
    const prepare =
      "ip link set lo up && ip addr add fe80::1/64 dev lo nodad && ip addr add fe80::2/64 dev lo nodad";
    const words = ["-n", "sh", "-c", `${prepare} && exec "$@"`, "sh", process.execPath, script];
    const told = execFileSync("unshare", words, { encoding: "utf8" });
    expect(
      told
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line)),
    ).toEqual([
      { kind: "quic", heard: ["[fe80::2%lo]:7002", "[fe80::1%lo]:7001"] },
      { kind: "tcp", heard: ["[fe80::2%lo]:7012", "[fe80::1%lo]:7011"] },
    ]);
  },
);

/** Every user of a host can read the command lines of its processes, so a token must not stay there. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import { commandLineOf } from "../../../runtime/base/process/process-table.ts";
import { needsLinux } from "../../support/needs.ts";
import { main } from "../../support/patina-process.ts";
import { hostMaker } from "./hosts.ts";

const newHost = hostMaker();

test(
  "a node and a running command use their --token, but do not show it in the process list",
  needsLinux,
  async () => {
    const [a, b] = [await newHost(), await newHost()];
    await a.start(["--init", "--set", "catalog.enabled=true"]);
    const [joinToken, apiToken] = [a.read("join.token").trim(), a.read("patina.token").trim()];
    await b.start(["--join", a.gossip, "--name", "b", "--token", joinToken]);
    const words = commandLineOf(Number.parseInt(b.read("state.db.pid")));
    expect(words).toContain(a.gossip);
    expect(words?.join(" ")).not.toContain(joinToken);

    const query = "SELECT count(*) FROM catalog_keys";
    const args = ["subscribe", "--api-addr", a.api, `--token=${apiToken}`, query];
    const command = spawn(process.execPath, [main, ...args]);
    onTestFinished(() => void command.kill("SIGKILL"));
    const outputs = [command.stdout, command.stderr].map((output) => once(output, "data"));
    expect(String(await Promise.race(outputs))).toContain('"type":"insert"');
    const shown = commandLineOf(command.pid as number)?.join(" ");
    expect(shown).toContain(`subscribe --api-addr ${a.api}`);
    expect(shown).not.toContain(apiToken);
  },
);

/** A simulated operator checks that API tokens protect the data (guarantee 16): at the API, at the gossip port, and in files. */
import { chmodSync, statSync } from "node:fs";
import { pick } from "../../../../../sim/kernel/rng.ts";
import { hashToken } from "../../../../engine/rights/token.ts";
import { sleep } from "../../../os/builtins/timers.ts";
import type { Machine } from "../../../os/kernel/machine.ts";
import { filesBelow } from "../../application/host-files.ts";
import type { Stage } from "../../application/stage.ts";
import { within } from "../../hosts/cluster.ts";
import { databaseFile, nodeFolder, type NodeSettings, ports, WholeHost } from "../../hosts/host.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";
import type { AccessArgument } from "./access-program.ts";

const copiesFolder = "/var/backups/copies";
/** These hold no secret. */
const publicFiles = /\.(pem|toml)$/;
const startMs = 5000;

const withToken = `[[api.tokens]]\nname = "app"\nhash = "${hashToken("app")}"\nadmin = true\n`;

export class Access {
  readonly #stage: Stage;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  async tryTokens(node: HostedNode): Promise<void> {
    const { operator, now } = this.#stage;
    const issuer = now.nodes[0] as HostedNode;
    const limited = await operator.run(issuer, "token create limited --cluster --read items");
    const program = new URL("./access-program.ts", import.meta.url);
    await this.#stage.start(node, program, { limited } satisfies AccessArgument).ended;
  }

  async listFiles(node: HostedNode): Promise<void> {
    const { operator, rng } = this.#stage;
    const { disk } = node.host.machine;
    disk.makeFolder(copiesFolder);
    await operator.run(node, `backup ${copiesFolder}/state.db`);
    await operator.run(node, `backup ${copiesFolder}/`);
    await operator.run(
      node,
      `export ${copiesFolder}/guests.${pick(rng, ["csv", "sql", "db"])} --table guests`,
    );
    this.#expectClosed(node, "");
    chmodSync(disk.realPath(databaseFile), 0o644);
    await operator.run(node, "reload");
    this.#expectClosed(node, ", also after a reload");
  }

  #expectClosed(node: HostedNode, when: string): void {
    const open = [nodeFolder, copiesFolder]
      .flatMap((folder) => filesBelow(node, folder))
      .filter(
        ({ path, realPath }) => !publicFiles.test(path) && (statSync(realPath).mode & 0o007) !== 0,
      );
    if (open.length > 0)
      this.#stage.report(
        "access",
        "files",
        node,
        `every user may open ${open.map(({ path }) => path).join(", ")}${when}`,
      );
  }

  /** Checks that a node with API tokens but no TLS neither opens its API to the network nor admits a peer. */
  async tryWithoutTls(node: HostedNode): Promise<void> {
    const { simulation } = this.#stage.now.bridge;
    const machine = simulation.addMachine("lone");
    const report = (kind: string, text: string): void =>
      this.#stage.report("access", kind, node, text);
    const setting = pick(this.#stage.rng, ["api.addr", "api.pg.addr"]);
    const exposed = this.#startNode(machine, "/srv/exposed", 100, withToken, {
      [setting]: "0.0.0.0:9000",
    });
    if (!(await within(startMs, () => !exposed.isRunning)))
      report("plaintext", `a node takes tokens without TLS at ${setting} = 0.0.0.0:9000`);

    const guarded = this.#startNode(machine, "/srv/guarded", 200, withToken, {});
    await sleep(1000);
    const peer = this.#startNode(machine, "/srv/peer", 0, "", {
      "gossip.bootstrap": `127.0.0.1:${ports.gossip + 200}`,
    });
    const isAdmitted = async (): Promise<boolean> =>
      (await peer.status().catch(() => null))?.members.alive > 1;
    if (await within(startMs, isAdmitted))
      report("peer", "a node with API tokens has admitted a peer without a certificate");
    this.#stage.note(
      node,
      `nodes without certificates: ${[exposed, guarded, peer].map(({ lastWords }) => lastWords).join("; ")}`,
    );
    machine.powerOff();
  }

  /** @param offset is added to the usual ports */
  #startNode(
    machine: Machine,
    folder: string,
    offset: number,
    config: string,
    settings: NodeSettings,
  ): WholeHost {
    const host = new WholeHost(this.#stage.now.bridge.simulation, machine, {
      "gossip.transport": "tcp",
      "gossip.addr": `127.0.0.1:${ports.gossip + offset}`,
      "api.workers": 0,
      "api.addr": `127.0.0.1:${ports.api + offset}`,
      "db.path": `${folder}/state.db`,
      name: folder.slice(folder.lastIndexOf("/") + 1),
      ...settings,
    });
    machine.disk.write(`${folder}/patina.toml`, config);
    host.args = ["--config", `${folder}/patina.toml`];
    host.start();
    return host;
  }
}

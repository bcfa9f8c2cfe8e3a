/** `patina services`. */
import { Argument, Option } from "commander";
import type { AddCommand, CommonFlags } from "../common/patina-command.ts";
import { maxMaintenanceWaitSeconds } from "../../engine/service/catalog-service.ts";
import { usageError } from "../common/exit-codes.ts";
import type { Terminal } from "../common/terminal.ts";
import { repeated, wholeNumber } from "../common/options.ts";

const states = ["passing", "warning", "critical"];
const changes = () => import("./changes.ts");

export const add: AddCommand = (program) => {
  const services = program
    .command("services")
    .description("Lists, follows and registers the services of the catalog.")
    .enablePositionalOptions()
    .examples(
      "patina services",
      "patina services web --follow",
      "patina services register --name web --port 8080",
    );

  services
    .command("list", { isDefault: true })
    .description("Lists the services, or the instances of one. The word list may be left out.")
    .argument("[name]", "a service")
    .option("--tag <TAG>", "only instances with this tag; may be repeated", repeated)
    .option("--node <NAME>", "only instances on this node")
    .addOption(new Option("--state <STATE>", "only instances in this state").choices(states))
    .option("--follow", "keep the list up to date until Ctrl-C; in a pipe, print changes as JSON")
    .nodeOptions()
    .outputOptions("print one JSON object; with --follow, one per change")
    .examples("patina services", "patina services web --tag v2 --state critical")
    .loads(async () => (await import("./services.ts")).servicesCommand);

  services
    .command("register")
    .description("Registers instances at the node, or replaces them together with their checks.")
    .argument("[files...]", "Consul's definition files, JSON or HCL, instead of the options")
    .option("--name <NAME>", "the service")
    .option("--id <ID>", "the instance's id, unique on its node (default: the name)")
    .option("--address <HOST>", "where clients reach the instance (default: the node's address)")
    .option("--port <PORT>", "the instance's port", wholeNumber("--port", 0, 65_535))
    .option("--tag <TAG>", "a tag; may be repeated", repeated)
    .option("--meta <KEY=VALUE>", "an item of metadata; may be repeated", repeated)
    .option("--http <URL>", "check that this URL answers with 2xx")
    .option("--tcp <HOST:PORT>", "check that this address accepts connections")
    .option("--grpc <HOST:PORT>", "check with gRPC's health service")
    .option("--ttl <TIME>", "expect a heartbeat at least this often, such as 30s")
    .option("--interval <TIME>", "time between two probes (default: 10s)")
    .option("--timeout <TIME>", "time limit of a probe (default: 10s)")
    .nodeOptions()
    .outputOptions()
    .examples(
      "patina services register --name web --port 8080 --http http://127.0.0.1:8080/health",
      "patina services register web.hcl db.json",
    )
    .loads(async () => (await changes()).registerCommand);

  services
    .command("deregister")
    .description("Removes an instance and its checks.")
    .argument("<id>", "the instance's id")
    .option("--node <NAME>", "remove the instance of another node for good, even if that is down")
    .option("--check", "the id names a check: remove only that")
    .nodeOptions()
    .outputOptions()
    .examples("patina services deregister web", "patina services deregister web --node edge-7")
    .runs(
      async (
        id: string,
        options: { node?: string; check?: true } & CommonFlags,
        terminal: Terminal,
      ) => {
        const body = { id, node: options.node, check: options.check };
        const { changeCommand } = await changes();
        return await changeCommand("deregister", body, options, terminal);
      },
    );

  services
    .command("maintenance")
    .description(
      "Drains a node or one instance: marks it as critical until further notice, and waits until all members do.",
    )
    .addArgument(new Argument("<switch>", "on or off").choices(["on", "off"]))
    .argument("[id]", "an instance of the node (default: the whole node)")
    .option("--node <NAME>", "another node, even one that is down")
    .option("--reason <TEXT>", "shown with the instance's state")
    .option(
      "--wait <SECONDS>",
      "how long to wait for the running members; 0 does not wait",
      wholeNumber("--wait", 0, maxMaintenanceWaitSeconds),
      30,
    )
    .nodeOptions()
    .outputOptions()
    .examples(
      "patina services maintenance on web --reason 'new release'",
      "patina services maintenance off web",
      "patina services maintenance on --node edge-7",
    )
    .runs(
      async (
        to: string,
        id: string | undefined,
        options: { node?: string; reason?: string; wait: number } & CommonFlags,
        terminal: Terminal,
      ) => {
        const { node, reason, wait } = options;
        // An unset variable in a script must not drain the wrong thing.
        if (node === "" || id === "") throw usageError("the name of the node or instance is empty");
        const body = { enable: to === "on", id, node, reason, wait: wait || undefined };
        const { changeCommand } = await changes();
        return await changeCommand("maintenance", body, options, terminal);
      },
    );

  services
    .command("heartbeat")
    .description("Reports the status of a TTL check of the node.")
    .argument("<id>", "the check's id, or the id of an instance that has one check")
    .addOption(new Option("--status <STATUS>", "the status").choices(states).default("passing"))
    .option("--output <TEXT>", "shown as the reason if the status is not passing")
    .nodeOptions()
    .outputOptions()
    .examples("patina services heartbeat worker")
    .runs(
      async (
        id: string,
        options: { status: string; output?: string } & CommonFlags,
        terminal: Terminal,
      ) => {
        const body = { id, status: options.status, output: options.output };
        const { changeCommand } = await changes();
        return await changeCommand("heartbeat", body, options, terminal);
      },
    );
};

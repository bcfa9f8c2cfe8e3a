/** `patina agreement`. */
import { Option } from "commander";
import type { AgreementOrder } from "../../engine/service/agreement-service.ts";
import { repeated, wholeNumber } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/patina-command.ts";
import type { Terminal } from "../common/terminal.ts";

type Flags = CommonFlags & {
  force?: true;
  prefix: string[];
  lockDelay?: number;
  keysFrom?: "voter" | "mirror";
};

const run = async (order: AgreementOrder | null, flags: Flags, terminal: Terminal) =>
  (await import("./agreement.ts")).agreementCommand(order, flags, terminal);

const voterList = ["<nodes...>", "three or five running nodes, by name or gossip address"] as const;
const force = ["--force", "go on although some nodes are down, stopped or do not answer"] as const;

export const add: AddCommand = (program) => {
  const agreement = program
    .command("agreement")
    .description("Manages the voters that agree on locks and chosen keys.")
    .examples("patina agreement init a b c --prefix locks/", "patina agreement status");
  const command = (example: string, description: string, parent = agreement) =>
    parent
      .command(example.split(" ")[parent === agreement ? 0 : 1] as string)
      .description(description)
      .nodeOptions()
      .outputOptions()
      .examples(`patina agreement ${example}`);

  command("init a b c --prefix locks/ --prefix service/", "Starts the cluster's group of voters.")
    .argument(...voterList)
    .requiredOption(
      "--prefix <PREFIX>",
      "agree on the keys that begin with this; may be repeated",
      repeated,
    )
    .option(...force)
    .runs((voters: string[], flags: Flags, terminal: Terminal) =>
      run({ order: "init", voters, prefixes: flags.prefix, force: !!flags.force }, flags, terminal),
    );
  command("status", "Shows the voters. Exits with 1 if they have no leader.").runs(
    (flags: Flags, terminal: Terminal) => run(null, flags, terminal),
  );
  command("replace c d", "Gives a voter's place to another node.")
    .argument("<old>", "a voter, running or not")
    .argument("<new>", "a running node; the same one if it has lost its file")
    .runs((old: string, fresh: string, flags: Flags, terminal: Terminal) =>
      run({ order: "replace", old, new: fresh }, flags, terminal),
    );
  command("voters a b c d e", "Makes exactly these nodes the voters.")
    .argument(...voterList)
    .runs((voters: string[], flags: Flags, terminal: Terminal) =>
      run({ order: "voters", voters }, flags, terminal),
    );

  const prefixes = agreement
    .command("prefix")
    .description("Adds or removes an agreed prefix.")
    .examples("patina agreement prefix add terraform/");
  command("prefix add terraform/", "Agrees on the keys under a prefix.", prefixes)
    .argument("<prefix>", "it must have no keys")
    .option(...force)
    .runs((prefix: string, flags: Flags, terminal: Terminal) =>
      run({ order: "add_prefix", prefix, force: !!flags.force }, flags, terminal),
    );
  command("prefix remove terraform/", "Makes a prefix an ordinary one.", prefixes)
    .argument("<prefix>", "it must have no keys")
    .runs((prefix: string, flags: Flags, terminal: Terminal) =>
      run({ order: "remove_prefix", prefix }, flags, terminal),
    );

  command(
    "recover a d e --old-voters-are-gone",
    "Starts a new group after most voters are lost for good. Recent writes may be lost.",
  )
    .argument(...voterList)
    .requiredOption(
      "--old-voters-are-gone",
      "confirm that the missing voters will never run again with their files",
    )
    .option(
      "--lock-delay <SECONDS>",
      "grant no lock for this long (default: until all old sessions have expired)",
      wholeNumber("--lock-delay", 0, 604_800),
    )
    .addOption(
      new Option(
        "--keys-from <SOURCE>",
        "take these keys even if they are older or incomplete (default: the newest)",
      ).choices(["voter", "mirror"]),
    )
    .runs((voters: string[], flags: Flags, terminal: Terminal) => {
      const delay = flags.lockDelay === undefined ? {} : { delay_ms: flags.lockDelay * 1000 };
      return run(
        {
          order: "recover",
          voters,
          old_voters_are_gone: true,
          keys_from: flags.keysFrom,
          ...delay,
        },
        flags,
        terminal,
      );
    });
};

/** `patina members`. */
import { type AddCommand, type CommonFlags, terminalFor } from "../common/patina-command.ts";
import type { ForgetFlags } from "./status.ts";
import type { RevokeFlags } from "./revoke.ts";

export const add: AddCommand = (program) => {
  const members = program
    .command("members")
    .description("Lists the members that a node knows.")
    .enablePositionalOptions()
    .option("--watch", "keep printing changes until Ctrl-C")
    .nodeOptions()
    .outputOptions("print one JSON object; with --watch, one per line")
    .examples("patina members", "patina members --watch --json")
    .loads(async () => (await import("./status.ts")).membersCommand);

  const forget = members
    .command("forget")
    .description("Tells the cluster that an absent member is gone for good.")
    .argument("<name>", "its name or gossip address")
    .option("--force", "forget it even if this node does not reach a majority of the members")
    .nodeOptions()
    .outputOptions()
    .examples("patina members forget edge-7")
    .runs(async (name: string) => {
      const options = forget.optsWithGlobals<ForgetFlags & CommonFlags>();
      const { forgetCommand } = await import("./status.ts");
      return await forgetCommand(name, options, await terminalFor(options));
    });

  const revoke = members
    .command("revoke")
    .description("Shuts a host out for good: its connections, renewals, votes and later writes.")
    .argument("<name>", "the name in its certificate")
    .option("--dir <DIR>", "folder with ca.pem and ca.key; not needed on an issuer")
    .option("--signer-key <FILE>", "sign with this key instead")
    .option("--signer-cert <FILE>", "its certificate and any intermediates")
    .option("--keep-writes", "keep the later writes that this node has applied")
    .option("--force", "go on despite an unknown name, another region or a backlog")
    .nodeOptions()
    .outputOptions()
    .examples("patina members revoke edge-7")
    .runs(async (name: string) => {
      const options = revoke.optsWithGlobals<RevokeFlags & CommonFlags>();
      const { revokeCommand } = await import("./revoke.ts");
      return await revokeCommand(name, options, await terminalFor(options));
    });
};

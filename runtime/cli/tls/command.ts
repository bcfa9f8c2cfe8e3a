/** `patina tls init`, `tls node` and `tls rotate`. */
import type { InitFlags, NodeFlags, RotateFlags } from "./tls.ts";
import { common, terminal, wholeNumber, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

const maxDays = 36_500;

export const add: AddCommand = (program, done) => {
  const tls = withExamples(
    program
      .command("tls")
      .description("Creates the certificates with which nodes authenticate each other.")
      .enablePositionalOptions(),
    [
      "patina tls init --dir certs --cluster payments",
      "patina tls node --dir certs --name iad-1 --address 10.0.0.1,iad-1.example.org",
      "patina tls rotate --dir certs --name iad-1 -c /etc/patina/config.toml",
    ],
  );
  const init = tls
    .command("init")
    .description(
      "Creates the cluster's certificate authority: ca.pem, which every node needs, and ca.key.",
    )
    .requiredOption("--dir <DIR>", "folder to write the files to")
    .requiredOption(
      "--cluster <NAME>",
      "cluster name, written into every certificate; nodes of other clusters are refused",
    )
    .option("--days <N>", "validity in days (default: 3652)", wholeNumber("--days", 1, maxDays))
    .option(
      "--force",
      "overwrite an existing authority; certificates of the old and the new one do not accept " +
        "each other",
    )
    .action(async (flags: InitFlags & CommonFlags) => {
      const { tlsInit } = await import("./tls.ts");
      done(await tlsInit(flags, await terminal(flags)));
    });
  withExamples(init, ["patina tls init --dir certs --cluster payments"]);
  common(init, "print one JSON object with the files and when they expire");

  const node = tls
    .command("node")
    .description("Creates a node's certificate and key: NAME.pem and NAME.key.")
    .requiredOption("--dir <DIR>", "folder with ca.pem and ca.key; the new files are written there")
    .requiredOption("--name <NAME>", "the node's name, unique in the cluster")
    .requiredOption(
      "--address <HOST,…>",
      "IP addresses and DNS names, without ports, that peers connect to",
    )
    .option("--days <N>", "validity in days (default: 365)", wholeNumber("--days", 1, maxDays))
    .option("--force", "overwrite existing files")
    .action(async (flags: NodeFlags & CommonFlags) => {
      const { tlsNode } = await import("./tls.ts");
      done(await tlsNode(flags, await terminal(flags)));
    });
  withExamples(node, [
    "patina tls node --dir certs --name iad-1 --address 10.0.0.1",
    "patina tls node --dir certs --name iad-1 --address 10.0.0.1,2001:db8::1,iad-1.example.org",
  ]);
  common(node, "print one JSON object with the files and when they expire");

  const rotate = tls
    .command("rotate")
    .description("Renews a node's certificate and key for the same addresses.")
    .requiredOption("--dir <DIR>", "folder with ca.pem, ca.key, NAME.pem and NAME.key")
    .requiredOption("--name <NAME>", "the node's name")
    .option("--address <HOST,…>", "use these addresses instead of the current ones")
    .option("--days <N>", "validity in days (default: 365)", wholeNumber("--days", 1, maxDays))
    .option(
      "-c, --config <FILE>",
      "the node's configuration: replace the files that it names, and reload the running node",
    )
    .action(async (flags: RotateFlags & CommonFlags) => {
      const { tlsRotate } = await import("./tls.ts");
      done(await tlsRotate(flags, await terminal(flags)));
    });
  withExamples(rotate, [
    "patina tls rotate --dir certs --name iad-1",
    "patina tls rotate --dir certs --name iad-1 -c /etc/patina/config.toml",
  ]);
  common(rotate, "print one JSON object with the files and when they expire");
};

/** `patina doctor`. */
import type { DoctorFlags } from "./doctor.ts";
import { common, configOptions, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const doctor = configOptions(
    program
      .command("doctor")
      .description("Checks that a node can run on this machine, and reports problems.")
      .option(
        "--deep",
        "also check every row of the database for consistency; the node must be stopped",
      ),
  ).action(async (options: DoctorFlags & CommonFlags) => {
    const { doctorCommand } = await import("./doctor.ts");
    done(await doctorCommand(options, await terminal(options)));
  });
  common(
    withExamples(doctor, ["patina doctor -c node.toml", "patina doctor -c node.toml --deep"]),
    "print one JSON object",
  );
};

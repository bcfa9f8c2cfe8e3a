/** A simulated workload of commands and settings that must be refused. It changes schema and configuration, so it runs alone. */
import type { Workload } from "../../application/workload.ts";
import { Access } from "./access.ts";
import { Omissions, omissionSetup, omissionTables } from "./omissions.ts";

/** Each report is a request that should have been refused. */
export const commands: Workload<string> = {
  tables: omissionTables,
  setup: omissionSetup,
  programs: {},
  judge(stage) {
    const [access, omissions] = [new Access(stage), new Omissions(stage)];
    return {
      heard: (text, { node }) => stage.report("access", "token", node, text),
      tasks: {
        "partial-export": (node) => omissions.export(node),
        "partial-import": (node) => omissions.import(node),
        "unfit-reload": () => omissions.reload(),
        "left-out": (node) => omissions.leftOut(node),
        "wrong-tokens": (node) => access.tryTokens(node),
        "list-files": (node) => access.listFiles(node),
        "without-tls": (node) => access.tryWithoutTls(node),
      },
    };
  },
};

import { expect, test, vi } from "vitest";
import { PatinaCommand } from "../../../runtime/cli/common/patina-command.ts";
import { buildProgram } from "../../../runtime/cli/program.ts";

// The compiler cannot see how many arguments a command declares.
test("each command's function takes its arguments, the flags and the terminal", async () => {
  using loads = vi.spyOn(PatinaCommand.prototype, "loads");
  buildProgram(() => {});
  const wrong: string[] = [];
  for (const [i, [load]] of loads.mock.calls.entries()) {
    const command = loads.mock.contexts[i] as PatinaCommand;
    // Loading the agent replaces the process, and the subcommands of `members` read its flags.
    if (["agent", "forget", "revoke"].includes(command.name())) continue;
    const { length } = await load();
    if (length !== command.registeredArguments.length + 2) wrong.push(command.name());
  }
  expect(loads.mock.calls.length).toBeGreaterThan(50);
  expect(wrong).toEqual([]);
});

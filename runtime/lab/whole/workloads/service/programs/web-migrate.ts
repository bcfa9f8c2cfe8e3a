/** The migration tool of the simulated workload `service`. It retries until it has run all the migrations in its argument. */
import { argument, below, sleep } from "../../../application/program.ts";
import { migrate, type ToolArgument, userOf } from "../releases.ts";
import { describe, tell } from "./jobs.ts";
import { withSession } from "./session.ts";

const migrateAgainMs = 2000;
/** A program that starts with its host connects as soon as the port is open. */
const connectAgainMs = 100;
const adminShutdown = "57P01";

const { releases, options } = argument as ToolArgument;

function runTool(): Promise<void> {
  return withSession(
    (session) =>
      migrate(releases, options, {
        query: async (text) => (await session.query({ text, rowMode: "array" })).rows,
        below,
        sleep,
        ran: ({ name }) => tell({ type: "migrated", release: name }),
      }),
    userOf(options),
  );
}

function isDown(error: unknown): boolean {
  const { code, syscall, message } = error as NodeJS.ErrnoException;
  return code === adminShutdown || syscall !== undefined || /connection/i.test(code ?? message);
}

for (;;) {
  try {
    await runTool();
    break;
  } catch (error) {
    tell({ type: "not-migrated", error: isDown(error) ? "no answer" : describe(error) });
    await sleep(isDown(error) ? connectAgainMs : migrateAgainMs);
  }
}
tell({ type: "tool-finished" });

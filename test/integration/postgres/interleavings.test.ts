import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../runtime/lab/cluster/free-ports.ts";
import { suiteFolder } from "../../support/folders.ts";
import { skipFor } from "../../support/needs.ts";
import { postgresPrograms, startPostgres } from "./frameworks/scratch-postgres.ts";

const folder = suiteFolder();

test(
  "interleaved sessions get PostgreSQL's answers",
  skipFor(postgresPrograms === null ? "needs PostgreSQL" : null),
  async () => {
    const [port = 0] = await freePorts(1);
    const stop = await startPostgres(folder, port);
    onTestFinished(async () => void (await stop()));
    const script = join(import.meta.dirname, "../../search/postgres/sessions.ts");
    const { stdout } = await promisify(execFile)(process.execPath, [
      script,
      `postgres://app@127.0.0.1:${port}/postgres`,
      "25",
    ]);
    expect(stdout).toMatch(/ 0 histories differ; [1-9]\d* statements wait in both/);
  },
);

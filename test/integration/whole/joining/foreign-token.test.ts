/** A join token that is given to a member. */
import { expect, test } from "vitest";
import { simulated } from "../../../support/whole-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import { start } from "../../../support/whole/steps.ts";
import { newHost, read } from "./hosts.ts";

const warning = "the join token is ignored";

test("a member warns of another cluster's join token, but not of its own cluster's or a missing one", () =>
  simulated(async () => {
    const [founder, mistaken] = [newHost(), newHost()];
    await Promise.all([start(founder, ["--init"]), start(mistaken, ["--init"])]);
    await Promise.all([founder.stop("SIGKILL"), mistaken.stop("SIGKILL")]);

    for (const file of ["join.token", "deleted.token"]) {
      await start(mistaken, ["--join", mistaken.address, "--token-file", file]);
      await mistaken.stop("SIGKILL");
    }
    expect(mistaken.log).not.toContain(warning);

    mistaken.args = ["--join", founder.address, "--token", read(founder, "join.token")];
    mistaken.start();
    await poll(() => mistaken.log).toContain(warning);
    expect(mistaken.log).toContain("choose an empty folder with --dir");
  }));

/**
 * Builds the command line from each folder's `*command.ts`. Only commander is loaded here.
 * Each command loads its own code when it runs, so that `--help` and a mistyped option respond at once.
 */
import type { Command } from "commander";
import { add as agent } from "./agent/command.ts";
import { add as agreement } from "./agreement/command.ts";
import { add as canary } from "./schema/canary-command.ts";
import { add as check } from "./check/command.ts";
import { add as completion } from "./completion/command.ts";
import { add as config } from "./config/command.ts";
import { add as consul } from "./consul/command.ts";
import { add as demo } from "./demo/command.ts";
import { add as dev } from "./project/dev-command.ts";
import { add as docs } from "./docs/command.ts";
import { add as exec } from "./query/exec-command.ts";
import { add as exportRows } from "./export/command.ts";
import { add as doctor } from "./doctor/command.ts";
import { add as experiment } from "./experiment/command.ts";
import { add as history } from "./history/command.ts";
import { add as importFile } from "./import/command.ts";
import { add as jsonSchema } from "./config/json-schema-command.ts";
import { add as init } from "./project/init-command.ts";
import { add as leftOut } from "./left-out/command.ts";
import { add as lock } from "./lock/command.ts";
import { add as members } from "./status/members-command.ts";
import { add as ping } from "./status/ping-command.ts";
import { add as revert } from "./revert/command.ts";
import { add as purge } from "./status/purge-command.ts";
import { add as quarantine } from "./quarantine/command.ts";
import { add as query } from "./query/command.ts";
import { add as backup } from "./backup/command.ts";
import { add as joinToken } from "./agent/join-token-command.ts";
import { add as leave } from "./agent/leave-command.ts";
import { add as reload } from "./agent/reload-command.ts";
import { add as record } from "./replay/record-command.ts";
import { add as repeat } from "./repeat/command.ts";
import { add as replay } from "./replay/command.ts";
import { add as reseed } from "./backup/reseed-command.ts";
import { add as restore } from "./backup/restore-command.ts";
import type { Done } from "./common/patina-command.ts";
import { add as run } from "./run/command.ts";
import { add as schema } from "./schema/command.ts";
import { add as services } from "./services/command.ts";
import { add as setup } from "./setup/command.ts";
import { add as sim } from "./sim/command.ts";
import { add as sql } from "./shell/command.ts";
import { add as tls } from "./tls/command.ts";
import { add as status } from "./status/command.ts";
import { add as subs } from "./status/subs-command.ts";
import { add as subscribe } from "./query/subscribe-command.ts";
import { add as syncState } from "./status/sync-state-command.ts";
import { add as template } from "./template/command.ts";
import { add as token } from "./token/command.ts";
import { add as types } from "./schema/types-command.ts";
import { add as why } from "./why/command.ts";
import { type CommandGroups, programOf, runCommands } from "./common/command-line.ts";

const groups: CommandGroups = {
  "Get started:": [dev, demo, init, docs],
  "Read and write data:": [
    sql,
    query,
    exec,
    subscribe,
    importFile,
    exportRows,
    history,
    revert,
    purge,
  ],
  "Manage the schema:": [schema, canary, types],
  "Discover services:": [services, template, consul, lock],
  "Run a node:": [agent, setup, joinToken, config, reload, leave, tls, token, agreement],
  "Inspect a cluster:": [status, members, doctor, why, ping, syncState, subs],
  "Back up and recover:": [backup, restore, reseed, leftOut, quarantine],
  "Simulate and trace:": [sim, run, repeat, check, experiment, record, replay],
  "Other commands:": [jsonSchema, completion],
};

export function runCommandLine(args: readonly string[]): Promise<number> {
  return runCommands(groups, args);
}

export function buildProgram(done: Done): Command {
  return programOf(groups, done);
}

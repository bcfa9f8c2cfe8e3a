/** `patina dev`: runs local nodes, and applies a schema file whenever it is saved. */
import { existsSync, readFileSync, renameSync, statSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { PatinaClient, PatinaError } from "../../client/client.ts";
import type { NodeProcess } from "../../lab/cluster/node-process.ts";
import { readText } from "../../engine/config/read-text.ts";
import {
  CliError,
  type ExitCode,
  exitCodes,
  systemReason,
  usageError,
} from "../common/exit-codes.ts";
import { plural } from "../common/format.ts";
import { givenAddress } from "../common/find-node.ts";
import { askOnce } from "../common/ask-once.ts";
import { changeSchema } from "../schema/schema-change.ts";
import { ownStatements } from "../schema/schema-model.ts";
import type { Terminal } from "../common/terminal.ts";
import { writeFiles } from "../tls/tls-files.ts";
import { clientLines, type NodeSettings } from "./dev-listeners.ts";
import { startGroup, startNodes, takenName } from "./dev-nodes.ts";
import { devFolder, exampleTable } from "../common/project-files.ts";
import { mergeSchema } from "./schema-merge.ts";
import { loadDefault } from "../../engine/config/user-module.ts";
import { isObject } from "../../../core/base/is-object.ts";

export interface DevFlags {
  readonly nodes?: number;
  readonly port?: number;
  readonly use?: string;
  readonly set?: readonly string[];
  readonly allowDestructive?: true;
  readonly json?: true;
}

/** The schema file's text, or why it cannot be read. */
type Content = { readonly text: string; readonly savedMs: number } | { readonly error: string };

/** The schema file as it was last applied. */
const appliedFile = join(devFolder, "applied.sql");
/** Each difference between the file and the cluster is reported once. */
const mentioned = new Set<string>();
const pollMs = 150;
/** A node that waits for peers of an earlier run answers requests meanwhile, so the wait for it is bounded. */
const maxReadyPolls = 100;
const stopSignals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** @throws CliError */
export async function devCommand(
  path: string,
  flags: DevFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const module = flags.use === undefined ? null : moduleAt(flags.use);
  if (!existsSync(path)) {
    const schema = isObject(module) ? module["schema"] : null;
    const text = Array.isArray(schema)
      ? schema.map((sql) => `${sql};\n`).join("")
      : `-- patina dev applies this file whenever you save it. For example:\n--\n${exampleTable.replace(/^(?=.)/gm, "-- ")}`;
    writeFiles([{ path, text, secret: false }], false, "");
  }
  const initial = contentOf(path);
  if ("error" in initial) throw usageError(initial.error);
  const taken = takenName(initial.text);
  const hasCatalog = taken === undefined;
  if (!hasCatalog)
    terminal.complain(
      `warning: the service catalog and locks are off; to get them, rename ${taken}`,
    );
  terminal.progress("starting…");
  // Until the handlers are set, a signal ends this process, and the nodes follow when their input closes.
  const { cluster, settings } = await startNodes({ ...flags, hasCatalog });
  const { nodes } = cluster;
  const first = cluster.node(0);
  const client = new PatinaClient({ address: first.api });
  const stopping = new AbortController();
  const { signal } = stopping;
  const stop = (): void => {
    for (const name of stopSignals) process.off(name, stop);
    stopping.abort();
    client.close();
  };
  for (const name of stopSignals) process.on(name, stop);
  let code: ExitCode = exitCodes.ok;
  for (const [i, node] of nodes.entries()) {
    void node.exited.then(() => {
      if (signal.aborted) return;
      terminal.complain(
        `node ${node.name} has exited${node === first ? "" : "; the others continue"} (see ${cluster.logFile(i)})`,
      );
      if (node !== first) return;
      code = exitCodes.failure;
      stop();
    });
  }
  try {
    for (let i = 0; i < maxReadyPolls && !signal.aborted && !(await cluster.isReady()); i++)
      await sleep(pollMs);
    const starting = (hasCatalog ? startGroup(client) : Promise.resolve()).catch((error: Error) => {
      if (!signal.aborted) terminal.complain(`warning: locks are unavailable: ${error.message}`);
    });
    if (await cluster.isReady()) await starting;
    let announce = (): void => {
      announce = () => {};
      printAddresses(nodes, settings, path, flags, terminal);
    };
    for (let content = contentOf(path); !signal.aborted; ) {
      // The next save withdraws a question about this one.
      const outdated = new AbortController();
      const next = nextSave(path, content, signal).finally(() => outdated.abort());
      const ask = process.stdin.isTTY
        ? (question: string) => askOnce(question, outdated.signal)
        : undefined;
      await applySave({ client, path, content, flags, ask, terminal }).catch((failure: unknown) => {
        if (!(failure instanceof CliError || failure instanceof PatinaError)) throw failure;
        if (!signal.aborted)
          terminal.complain(`${terminal.paintTalk("red", "error:")} ${failure.message}`);
      });
      if (!signal.aborted) announce();
      content = await next;
    }
  } finally {
    stop();
    await cluster.stopAll("SIGTERM");
  }
  return code;
}

function moduleAt(path: string): unknown {
  try {
    return loadDefault("--use", resolve(path));
  } catch (error) {
    throw new CliError(exitCodes.configuration, (error as Error).message);
  }
}

interface Save {
  readonly client: PatinaClient;
  readonly path: string;
  readonly content: Content;
  readonly flags: DevFlags;
  readonly ask: ((question: string) => Promise<string | null>) | undefined;
  readonly terminal: Terminal;
}

async function applySave({ client, path, content, flags, ask, terminal }: Save): Promise<void> {
  if ("error" in content) throw usageError(content.error);
  const { text } = content;
  const applied = existsSync(appliedFile) ? readFileSync(appliedFile, "utf8") : "";
  const base = await client.schema();
  const own = ownStatements(base);
  const { files, kept, dropped } = mergeSchema(applied, { name: path, text }, own);
  const consent = { yes: true, allowDestructive: flags.allowDestructive === true, ask };
  const changed = await changeSchema(client, { base, files }, consent, terminal);
  writeFileSync(`${appliedFile}.new`, text);
  renameSync(`${appliedFile}.new`, appliedFile);
  for (const [why, all] of [
    [`kept, though not in ${path}`, kept],
    [`dropped earlier, though still in ${path}`, dropped],
  ] as const) {
    const news = all.filter((one) => !mentioned.has(why + one));
    for (const one of news) mentioned.add(why + one);
    const more = news.length > 5 ? ` and ${news.length - 5} more` : "";
    if (news.length > 0)
      terminal.talk(`${why}: ${news.slice(0, 5).join(", ")}${more} (see patina schema show)`);
  }
  if (changed) terminal.talk(terminal.paintTalk("green", `applied ${path}`));
  else if (text !== applied && own.length > 0) terminal.talk(`${path}: nothing to change`);
}

/**
 * Polls the text, because file events are lost when an editor replaces the file, and on mounted folders. A save counts
 * once two reads agree, so that a half-written or briefly missing file is not applied.
 */
async function nextSave(path: string, known: Content, signal: AbortSignal): Promise<Content> {
  for (let last = known; !signal.aborted; ) {
    await sleep(pollMs);
    const now = contentOf(path);
    // A redirection such as `patina schema show > schema.sql` leaves the file empty for a while.
    const isEmpty = "text" in now && now.text === "";
    if (!isEmpty && isDeepStrictEqual(now, last) && !isDeepStrictEqual(now, known)) return now;
    last = now;
  }
  return known;
}

function contentOf(path: string): Content {
  try {
    return { text: readText(path), savedMs: statSync(path).mtimeMs };
  } catch (error) {
    return { error: `cannot read ${path}: ${systemReason(error)}` };
  }
}

function printAddresses(
  nodes: readonly NodeProcess[],
  settings: readonly NodeSettings[],
  path: string,
  flags: DevFlags,
  terminal: Terminal,
): void {
  const ui = `${nodes[0]?.api}/ui/`;
  const given = givenAddress({});
  if (given !== undefined && !nodes.some(({ api }) => api.endsWith(given)))
    terminal.complain(
      "warning: PATINA_API_ADDR is set, so other commands will not find these nodes",
    );
  if (flags.json === true) {
    const all = nodes.map(({ name, api, pid }, i) => ({
      name,
      api,
      pid,
      ...settings[i]?.listeners,
    }));
    terminal.print(JSON.stringify({ console: ui, nodes: all }));
    return;
  }
  terminal.print(`console  ${terminal.paint("cyan", ui)}`);
  terminal.print(`API      ${nodes.map(({ api }) => api).join("  ")}`);
  terminal.print(`client   new PatinaClient({ address: "${nodes[0]?.api}" })`);
  for (const line of clientLines(settings)) terminal.print(line);
  terminal.print(
    `Running ${plural(nodes.length, "node")} with data in ${devFolder}, and watching ${path}. Ctrl-C stops.`,
  );
}

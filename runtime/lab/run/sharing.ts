/**
 * Each simulated process has its own copy of a module's top-level variables, so a property that reads one may check nothing. This
 * file detects that, and repeats the run with the variables shared. See `runtime/lab/loader/DESIGN.md`.
 */
import type { RunResult } from "../../../sim/measure/result.ts";
import type { Untested } from "../../../sim/measure/untested.ts";
import type { Variable } from "../loader/variables.ts";
import type { Crossing, Watch } from "../loader/watch.ts";
import type { Instance, ProtocolFiles } from "./protocol-files.ts";

export interface Sighted<Result> {
  readonly result: Result;
  /** The files that all nodes shared in the last attempt. */
  readonly shared: ReadonlySet<string>;
  readonly warnings: readonly string[];
  /** Why the result must not pass. */
  readonly untested: Untested;
}

/** @param isTrial whether the run only tests the effect of sharing, and so must write no files */
type Attempt<Result> = (instance: Instance, isTrial: boolean) => Promise<Result>;

/**
 * Makes a run with variables for each process. If properties or clients missed something for that reason, repeats it
 * with the files concerned shared. Nothing is kept for the next seed, which must run alone as it does in a sweep.
 */
export async function runSighted<Result extends RunResult>(
  files: ProtocolFiles,
  attempt: Attempt<Result>,
): Promise<Sighted<Result>> {
  const sharing = new Sharing(files, attempt);
  for (;;) {
    const { shared } = sharing;
    const instance = files.instance(shared);
    const result = await attempt(instance, false);
    // A workload's checker reads no variable, so what it finds is real, and sharing could only hide it.
    if (result.violations.some(({ check }) => check === `finally:${result.workload?.name}`))
      return { result, shared, warnings: sharing.warnings, untested: {} };
    const doubts: string[] = [];
    for (const crossing of instance.watch.crossings()) {
      const doubt = await sharing.consider(crossing, instance, result);
      if (doubt !== null) doubts.push(doubt);
    }
    if (sharing.shared !== shared) continue;
    const warnings = [...new Set([...sharing.warnings, ...doubts])];
    return { result, shared, warnings, untested: sharing.untested };
  }
}

/** Decides which files all nodes share in one seed's run. */
class Sharing {
  /** Replaced when it grows. */
  shared: ReadonlySet<string> = new Set();
  readonly warnings: string[];
  untested: Untested = {};
  readonly #files: ProtocolFiles;
  readonly #attempt: Attempt<RunResult>;
  /** The files that need not be shared, because a trial run that shared them found no violation. */
  readonly #cleared = new Set<string>();

  constructor(files: ProtocolFiles, attempt: Attempt<RunResult>) {
    this.#files = files;
    this.#attempt = attempt;
    this.warnings = [...files.warnings];
  }

  /** Shares the variable's file if that is needed. @returns a warning if it may be needed, but would do harm */
  async consider(crossing: Crossing, instance: Instance, seen: RunResult): Promise<string | null> {
    const files = this.#files;
    const { kind, variable } = crossing;
    if (this.shared.has(variable.url)) return null;
    const urls = files.program.withDependencies([variable.url]);
    const wider = new Set([...this.shared, ...urls]);
    if (kind === "unseen") {
      if (seen.violations.length > 0 || this.#cleared.has(variable.url)) return null;
      const { violations } = await this.#attempt(files.instance(wider), true);
      if (violations.length === 0) {
        this.#cleared.add(variable.url);
        return null;
      }
    }
    const name = nameOf(files, variable);
    const mixed = instance.watch.ownOfNodes().filter(({ url }) => urls.has(url));
    const mayDistort = mixed.length > 0 || kind === "unseen";
    const distorts =
      mayDistort && (await this.#courseOf(this.shared)) !== (await this.#courseOf(wider));
    // A mere suspicion does not justify changing what the nodes do.
    if (distorts && kind !== "channel") return doubtText(crossing, name);
    this.shared = wider;
    this.warnings.push(
      `${files.sharingText(urls)}, because ${reasonText(crossing, name, instance)}`,
    );
    if (distorts) {
      const names = mixed.map((one) => nameOf(files, one)).join(", ");
      this.warnings.push(`the verdict may be wrong, since nodes now also share ${names}`);
      this.untested = {
        "shared-variables": `the nodes behave differently now that they share ${names}; move ${name} into a file of its own`,
      };
    }
    return null;
  }

  /** The trace hash of a trial run with these files shared. It runs without properties, since one that fails would end it. */
  async #courseOf(shared: ReadonlySet<string>): Promise<string> {
    const instance = this.#files.instance(shared);
    const module = { ...instance.module, always: {}, eventually: {}, finally: {}, sometimes: {} };
    return (await this.#attempt({ ...instance, module }, true)).traceHash;
  }
}

/** What properties and clients cannot see on real nodes, according to the watch of a simulated run. */
export function blindOnRealNodes(files: ProtocolFiles, watch: Watch): string[] {
  const awaited = watch.awaited().map((variable): Crossing => ({ kind: "channel", variable }));
  const ofVariables = [...watch.crossings(), ...awaited].map((crossing) => {
    const name = nameOf(files, crossing.variable);
    if (crossing.kind === "identity") return doubtText(crossing, name);
    return (
      `real processes share no variable, so a property or client that reads ${name} ` +
      "may check nothing; return the facts from state()"
    );
  });
  const ofClasses = Array.from(
    watch.recognized,
    (name) =>
      `instanceof ${name} is never true of a real node's state, which is plain data; compare a field instead`,
  );
  const ofUnwatched = Array.from(
    files.program.uncopied.keys(),
    (url) =>
      `the variables of ${files.nameOf(url)} could not be watched; a property that reads them does not see what real nodes change`,
  );
  return [...new Set([...ofVariables, ...ofClasses, ...ofUnwatched])];
}

function reasonText({ kind }: Crossing, name: string, { module }: Instance): string {
  if (kind === "identity")
    return `a property or client may compare a node's state with ${name}; compare plain values instead`;
  return module.protocol === undefined
    ? `${name} is also used outside the nodes; keep it in a file of its own`
    : `${name} is also used outside the protocol; keep it in node.ghost`;
}

function doubtText({ kind }: Crossing, name: string): string {
  if (kind === "unseen")
    return `each node has its own copy of ${name} and of the variables beside it, so a property that reads it may check nothing; keep a monitor in a file of its own`;
  return kind === "identity"
    ? `each node has its own copy of ${name}, so comparing its state with that by identity checks nothing; compare plain values instead`
    : `properties and clients do not see what nodes change in ${name}; if they should, keep it in a file of its own`;
}

function nameOf(files: ProtocolFiles, { name, url }: Variable): string {
  if (name === "default") return `the export of ${files.nameOf(url)}`;
  return url === files.program.entry ? name : `${name} of ${files.nameOf(url)}`;
}

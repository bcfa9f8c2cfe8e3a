/** Keeps properties from passing only because they have variables of their own. See `runtime/lab/loader/DESIGN.md`. */
import type { RunResult } from "../../../sim/measure/result.ts";
import type { Variable } from "../loader/variables.ts";
import type { Crossing, Watch } from "../loader/watch.ts";
import type { Instance, ProtocolFiles } from "./protocol-files.ts";

export interface Sighted<Result> {
  readonly result: Result;
  /** The files that all nodes shared in the last attempt. */
  readonly shared: ReadonlySet<string>;
  readonly warnings: readonly string[];
}

/**
 * Makes a run with variables for each process. If properties or clients missed something for that reason, repeats it
 * with the files concerned shared. Nothing is kept for the next seed, which must run alone as it does in a sweep.
 */
export async function runSighted<Result extends RunResult>(
  files: ProtocolFiles,
  attempt: (instance: Instance) => Promise<Result>,
): Promise<Sighted<Result>> {
  const shared = new Set<string>();
  const warnings = [...files.warnings];
  for (;;) {
    const instance = files.instance(shared);
    const result = await attempt(instance);
    // A workload's checker reads no variable, so what it finds is real, and sharing could only hide it.
    if (result.violations.some(({ check }) => check === `finally:${result.workload?.name}`))
      return { result, shared, warnings };
    const crossings = instance.watch.crossings();
    const own = crossings.length === 0 ? [] : instance.watch.ownOfNodes();
    const sharedBefore = shared.size;
    const doubts: string[] = [];
    for (const crossing of crossings) {
      if (shared.has(crossing.variable.url)) continue;
      const urls = files.program.withDependencies([crossing.variable.url]);
      const name = nameOf(files, crossing.variable);
      const affected = own.filter(({ url }) => urls.has(url)).map((one) => nameOf(files, one));
      // Sharing would change what the nodes do, which a mere suspicion does not justify.
      if (crossing.kind !== "channel" && affected.length > 0)
        doubts.push(doubtText(crossing, name));
      else {
        for (const url of urls) shared.add(url);
        warnings.push(
          `${files.sharingText(urls)}, because ${reasonText(crossing, name, instance)}`,
        );
        if (affected.length > 0)
          warnings.push(
            `the verdict may be wrong, since nodes now also share ${affected.join(", ")}`,
          );
      }
    }
    if (shared.size === sharedBefore)
      return { result, shared, warnings: [...new Set([...warnings, ...doubts])] };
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
  return kind === "identity"
    ? `each node has its own copy of ${name}, so comparing its state with that by identity checks nothing; compare plain values instead`
    : `properties and clients do not see what nodes change in ${name}; if they should, keep it in a file of its own`;
}

function nameOf(files: ProtocolFiles, { name, url }: Variable): string {
  if (name === "default") return `the export of ${files.nameOf(url)}`;
  return url === files.program.entry ? name : `${name} of ${files.nameOf(url)}`;
}

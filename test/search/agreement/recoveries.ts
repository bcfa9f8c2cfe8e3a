/** What a recovery must keep, judged by what clients have read. */
import type { Result } from "../../../core/agreement/commands.ts";
import type { Entry } from "../../../core/agreement/state.ts";
import type { Call, Steps } from "../../../packaging/exports/sim.ts";
import { anyNode, ask, newValue, type User } from "./clients.ts";
import { readsOf } from "./history.ts";
import { textOf, type Witness } from "./witness.ts";

export const bookPrefix = "book/";
/** Its value is a rising serial number, and then the values of all pages. */
export const contentsKey = "book/contents";
const pages = ["book/1", "book/2", "book/3"];

export const serialOf = (value: Uint8Array | undefined): number =>
  Number(textOf(value).split(" ")[0]);
const find = (entries: readonly Entry[], key: string) => entries.find((one) => one.key === key);

/** Changes one page and the contents together, so that any mixture of two states contradicts itself. */
export function* author(user: User): Steps {
  while (user.params.replacesHosts) {
    yield* user.sleep(user.rng.below(80));
    const node = anyNode(user);
    const read: Result | null = yield* ask(user, node, { op: "list", key: bookPrefix });
    if (read?.is !== "keys") continue;
    const [key, value] = [user.rng.pick(pages), newValue(user)];
    const texts = pages.map((page) =>
      textOf(page === key ? value : find(read.entries, page)?.value),
    );
    const contents = Buffer.from(`${read.index} ${texts.join()}`);
    const index = find(read.entries, contentsKey)?.modifyIndex ?? 0;
    yield* ask(user, node, {
      op: "txn",
      operations: [
        { verb: "set", key, value },
        { verb: "cas", key: contentsKey, index, value: contents },
      ],
    });
  }
}

/** Every state that is read once existed, and is no older than what the operator saw in a mirror before the recovery. */
export function checkBook(calls: readonly Call[], witness: Witness): true | string {
  for (const [{ id, data }, { index, entries }] of readsOf(calls)) {
    if (data.key !== bookPrefix) continue;
    const contents = find(entries, contentsKey)?.value;
    const texts = pages.map((page) => textOf(find(entries, page)?.value)).join();
    if (entries.length > 0 && textOf(contents).split(" ")[1] !== texts)
      return `call ${id} read the pages ${texts} with the contents ${textOf(contents)}`;
    const seen = witness.serialsSeen.get(witness.groupOf(index)) ?? 0;
    if (serialOf(contents) < seen)
      return `call ${id} read serial ${serialOf(contents)}, but a mirror had ${seen} before the recovery`;
  }
  return true;
}

/** An `unlock` writes a new value, so the value of a `lock` by a deleting session is never read without a holder. */
export function checkEphemeral(calls: readonly Call[]): true | string {
  const [deleters, values] = [new Set<string>(), new Set<string>()];
  for (const { data } of calls) {
    if (data.op === "create" && data.session.deletesKeys) deleters.add(data.session.id);
    for (const { verb, session, value } of data.operations ?? [])
      if (verb === "lock" && deleters.has(session)) values.add(textOf(value));
  }
  for (const [{ id }, { entries }] of readsOf(calls))
    for (const { key, session, value } of entries)
      if (session === "" && values.has(textOf(value)))
        return `call ${id} read ${key} after the end of its session`;
  return true;
}

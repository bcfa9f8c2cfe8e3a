/** Connects the code of `patina revert`, which undoes transactions, to this node's history, its writer and the other members. */
import { markOfActor, transactionIdText } from "../client/wire/transaction-id.ts";
import { RevertMember } from "../engine/revert/revert-member.ts";
import type { NodeService } from "../engine/service/node-service.ts";
import { errorOf } from "../engine/service/result.ts";
import { HistoryReader } from "../engine/store/history/history-reader.ts";
import type { NetThread } from "./net-thread.ts";

export interface NodeRevertOptions {
  readonly node: Pick<NodeService, "askMembers" | "waitApplied" | "actorId" | "unreadable">;
  readonly net: NetThread;
  readonly name: string;
  readonly path: string;
  readonly region: () => string;
  /** Resolves when the node may write for a client. @throws ServiceError */
  readonly mayWrite: () => Promise<void>;
  /** Called after it has written. */
  readonly wrote: () => Promise<void>;
}

export function revertMemberOf(options: NodeRevertOptions): RevertMember {
  const { node, net, name, path, region } = options;
  return new RevertMember({
    askMembers: node.askMembers,
    waitApplied: (...wanted) => node.waitApplied(...wanted),
    actor: () => node.actorId,
    unreadable: () => node.unreadable,
    history: () => new HistoryReader(path),
    idOf: ({ actor, version }) =>
      transactionIdText({ node: name, version, mark: markOfActor(actor, node.actorId) }),
    region,
    async run(job) {
      await options.mayWrite();
      const result = await net.call("revert", job);
      if ("failure" in result) throw errorOf(result.failure);
      if (result.written.length > 0) await options.wrote();
      return result;
    },
  });
}

/** Validates clients' orders about canary tables, and chooses the nodes that go first. */
import { foldCase } from "../../core/crdt/parse-schema.ts";
import {
  type CanaryOrder,
  type MemberInfo,
  type NodeService,
  ServiceError,
} from "./node-service.ts";

export interface CanaryRequest extends Omit<CanaryOrder, "first"> {
  /** Names of the nodes that go first; null: one of each region. */
  readonly first: readonly string[] | null;
}

/** @throws ServiceError */
export function canaryOrderOf(
  node: NodeService,
  { order, tables, first, after = null }: CanaryRequest,
): CanaryOrder {
  const known = new Set(node.schema().tables.map(foldCase));
  const unknown = tables.find((table) => !known.has(foldCase(table)));
  if (unknown !== undefined) {
    const hint = "patina schema show prints the tables; local ones stay on their node anyway";
    throw new ServiceError("not_found", `there is no replicated table ${unknown}`, { hint });
  }
  if (order !== "start" && first !== null)
    throw new ServiceError("bad_parameter", `first belongs to the order start, not to ${order}`);
  if (order !== "start" && after !== null)
    throw new ServiceError("bad_parameter", `after belongs to the order start, not to ${order}`);
  return {
    order,
    tables,
    first: order === "start" ? chooseCanaryNodes(node, first) : [],
    after,
  };
}

/** @throws ServiceError */
function chooseCanaryNodes(node: NodeService, asked: readonly string[] | null): readonly string[] {
  const members = node.members().filter(({ state }) => state !== "left");
  const names = new Set(members.map(({ name }) => name));
  const stranger = asked?.find((name) => !names.has(name));
  if (stranger !== undefined) {
    const hint = "patina members lists them";
    throw new ServiceError("bad_parameter", `no member is called ${stranger}`, { hint });
  }
  const first = new Set(asked ?? onePerRegion(members, node.actorId));
  if (members.every(({ name }) => first.has(name))) {
    const hint = "name fewer nodes that go first";
    throw new ServiceError("refused", "no node is left to hold anything back", { hint });
  }
  return [...first].toSorted();
}

/** Picks one node per region: this node in its own region, otherwise the first live node by name. */
function onePerRegion(members: readonly MemberInfo[], own: string): readonly string[] {
  const rank = ({ actorId, state, name }: MemberInfo): string =>
    `${actorId === own ? 0 : state === "alive" ? 1 : 2} ${name}`;
  const regions = Map.groupBy(members, ({ region }) => region);
  return [...regions.values()].map((list) => {
    const [best] = list.toSorted((a, b) => (rank(a) < rank(b) ? -1 : 1));
    return (best as MemberInfo).name;
  });
}

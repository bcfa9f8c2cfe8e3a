/** Validates operators' commands for canary tables, whose changes a few nodes apply before the rest, and chooses those nodes. */
import { foldCase } from "../../../core/schema/parse-schema.ts";
import {
  type CanaryOrder,
  type MemberInfo,
  type NodeService,
  ServiceError,
} from "./node-service.ts";

export interface CanaryRequest extends Omit<CanaryOrder, "first"> {
  /** Names of the nodes that apply writes first; null for one per region. */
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
    const hint = "patina schema show lists the tables; local tables are not replicated";
    throw new ServiceError("not_found", `no such replicated table: ${unknown}`, { hint });
  }
  if (order !== "start" && first !== null)
    throw new ServiceError("bad_parameter", `"first" is valid only with start, not with ${order}`);
  if (order !== "start" && after !== null)
    throw new ServiceError("bad_parameter", `"after" is valid only with start, not with ${order}`);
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
    const hint = "patina members lists the members";
    throw new ServiceError("bad_parameter", `no such member: ${stranger}`, { hint });
  }
  const first = new Set(asked ?? onePerRegion(members, node.actorId));
  if (members.every(({ name }) => first.has(name))) {
    const hint = "name fewer canary nodes";
    throw new ServiceError(
      "refused",
      "every member would be a canary, so no node would hold writes back",
      { hint },
    );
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

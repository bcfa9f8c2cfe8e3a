/** Checks that a host stays in a running node's member list, whoever takes the host's address, until the host is thrown away. */
import type { Notice } from "../../core/node/event.ts";
import type { Check } from "../host/check.ts";
import type { SimNode } from "../host/node.ts";
import type { Fleet } from "./fleet.ts";

export class Names implements Check {
  readonly #fleet: Fleet;
  readonly #listed = new Map<SimNode, ReadonlySet<string>>();

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
  }

  booted(node: SimNode): void {
    this.#listed.delete(node);
  }

  noticed(node: SimNode, { type }: Notice): void {
    if (type !== "member") return;
    const listed = new Set(node.replica?.membership.members().map(({ name }) => name));
    for (const { name } of this.#fleet.hosts)
      if (this.#listed.get(node)?.has(name) === true && !listed.has(name))
        this.#fleet.report(`${node.name} has dropped ${name} from its member list`);
    this.#listed.set(node, listed);
  }
}

/**
 * Decides which instances of a silent node (one that has stopped answering) are left out of answers because their service has a
 * substitute, that is, a healthy instance elsewhere (CA10). That needs no whole service in memory: it is enough to find one
 * substitute, and to look for another when that one changes.
 */
import type { CatalogFile } from "./catalog-file.ts";
import { type Instance, isSubstitute, type Members } from "./listing.ts";

/** A substitute, or else the nodes of the service's instances: a change at any of them may give one. */
type Found = Pick<Instance, "node" | "id"> | { readonly nodes: ReadonlySet<string> };

export class Substitutes {
  readonly #file: CatalogFile;
  readonly #members: Members;
  /** The service of each instance, by id, for the silent nodes that have been asked about. */
  readonly #servicesOn = new Map<string, ReadonlyMap<string, string>>();
  /** By service. As in the view `catalog_health`, letter case tells services apart here. */
  readonly #found = new Map<string, Found>();

  constructor(file: CatalogFile, members: Members) {
    this.#file = file;
    this.#members = members;
  }

  /** Whether `changed` needs the service of each changed instance. */
  get isInUse(): boolean {
    return this.#servicesOn.size > 0;
  }

  /** The ids of a silent node's instances that stay in the answers, because their services depend on it. */
  needed(node: string): string[] {
    const { reader } = this.#file;
    return reader.snapshot(() => {
      const services =
        this.#servicesOn.get(node) ??
        new Map(reader.instanceIds(node).map((id) => [id, reader.serviceOf(node, id) ?? ""]));
      this.#servicesOn.set(node, services);
      return [...services].flatMap(([id, service]) =>
        service === "" || this.#has(service) ? [] : id,
      );
    });
  }

  /**
   * @param nodes those whose rows or liveness changed
   * @param instances those that changed or whose checks did, by node and id
   * @param services those that they now belong to
   * @returns the nodes for which `needed` may differ
   */
  changed(
    nodes: ReadonlySet<string>,
    instances: ReadonlyMap<string, ReadonlySet<string>>,
    services: ReadonlySet<string>,
  ): string[] {
    if (!this.isInUse) return [];
    const doubtful = new Set<string>();
    const touched = nodes.union(instances);
    for (const [service, one] of this.#found) {
      const isDoubtful =
        "nodes" in one
          ? services.has(service) || !touched.isDisjointFrom(one.nodes)
          : nodes.has(one.node) || instances.get(one.node)?.has(one.id) === true;
      if (isDoubtful && this.#found.delete(service)) doubtful.add(service);
    }
    const affected: string[] = [];
    for (const [node, byId] of this.#servicesOn) {
      if (touched.has(node)) this.#servicesOn.delete(node);
      else if (doubtful.size === 0 || !byId.values().some((one) => doubtful.has(one))) continue;
      affected.push(node);
    }
    if (!this.isInUse) this.#found.clear();
    return affected;
  }

  clear(): void {
    this.#servicesOn.clear();
    this.#found.clear();
  }

  #has(service: string): boolean {
    const found = this.#found.get(service) ?? this.#search(service);
    this.#found.set(service, found);
    return "id" in found;
  }

  #search(service: string): Found {
    const nodes = new Set<string>();
    for (const placed of this.#file.ofService(service)) {
      const { node, id } = placed.instance;
      if (isSubstitute(placed, this.#members)) return { node, id };
      nodes.add(node);
    }
    return { nodes };
  }
}

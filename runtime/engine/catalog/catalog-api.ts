/** Handles `POST /v1/services/…` (registration, maintenance mode, heartbeats), and reports the service catalog's status. */
import { getDotPath, safeParse } from "valibot";
import { ConfigError } from "../config/config-error.ts";
import type { Principal } from "../rights/authenticator.ts";
import type {
  CatalogAction,
  CatalogCommand,
  CatalogStatus,
  StateCounts,
} from "../service/catalog-service.ts";
import { ServiceError, type Statement } from "../service/node-service.ts";
import { catalogBodies, type CatalogBody } from "./api-bodies.ts";
import type { Catalog } from "./catalog.ts";
import { Consumers } from "./consumers.ts";
import { Fields } from "./definitions/fields.ts";
import { parseFiles } from "./definitions/files.ts";
import { parseService } from "./definitions/parse.ts";
import { whyNoHost, whyNotInDns } from "./dns-names.ts";
import {
  awaitMaintenance,
  type Fleet,
  hasMaintenanceRow,
  isKnownNode,
  setOwnMaintenance,
  setRemoteMaintenance,
  progressOf,
} from "./maintenance.ts";
import { serviceView } from "./offers.ts";
import { mirrorCheckId } from "./mirror-watch.ts";
import type { Definitions } from "./own/definitions.ts";
import { requireRead, requireRegister, requireWrite } from "./rights.ts";
import { NodeTallies } from "./state/node-tallies.ts";
import { countInstances } from "./state/state-counts.ts";
import { removeInstance } from "./statements.ts";

export class CatalogApi {
  readonly #catalog: Catalog;
  readonly #fleet: Fleet;
  readonly #consumers = new Consumers();
  readonly #instances: NodeTallies<StateCounts>;

  constructor(catalog: Catalog, fleet: Fleet) {
    this.#fleet = fleet;
    this.#catalog = catalog;
    const { state } = catalog;
    this.#instances = new NodeTallies(state, (node) => countInstances(state, node));
  }

  get failure(): string | null {
    return this.#catalog.failure;
  }

  /** Brings the counts of instances up to date. That reads the rows of each node at which any has changed. */
  count(): Promise<void> {
    return this.#instances.update();
  }

  /** The catalog's status. Its counts of instances date from the last call of `count`. */
  status(): CatalogStatus {
    const instances = { passing: 0, warning: 0, critical: 0 };
    for (const { passing, warning, critical } of this.#instances.tallies.values()) {
      instances.passing += passing;
      instances.warning += warning;
      instances.critical += critical;
    }
    const checks = { passing: 0, warning: 0, critical: 0 };
    for (const { status } of this.#catalog.registry.checks.values()) checks[status]++;
    return { instances, checks, failure: this.failure };
  }

  /** Which instances of a service this node offers. @throws ServiceError */
  view(service: string, node: string | null): ReturnType<typeof serviceView> {
    return serviceView(this.#catalog, service, node);
  }

  /** Whether this node, and the templates that it feeds, show a change of maintenance mode yet. */
  progressOf(question: Parameters<typeof progressOf>[2]): ReturnType<typeof progressOf> {
    return progressOf(this.#catalog, this.#consumers, question);
  }

  /** Resolves when the change is committed. @returns one line per change made @throws ServiceError */
  async change(principal: Principal, { action, body }: CatalogCommand): Promise<string[]> {
    const read = <Action extends CatalogAction>(name: Action) => parseBody(name, body);
    if (action === "heartbeat")
      return await this.#catalog.report(() => this.#heartbeat(principal, read(action)));
    if (action === "confirm") return this.#confirm(principal, read(action));
    if (action === "maintenance") return await this.#maintenance(principal, read(action));
    const removals: Statement[] = [];
    const change = {
      register: () => this.#register(principal, read("register")),
      deregister: () => this.#deregister(principal, read("deregister"), removals),
    }[action];
    const changes = await this.#catalog.change(change);
    await this.#catalog.write(removals, { token: principal.name });
    return changes;
  }

  #register(principal: Principal, body: CatalogBody<"register">): string[] {
    const definitions = definitionsOf(body);
    requireRegister(principal, definitions);
    const { registry } = this.#catalog;
    for (const { id, service, address } of definitions.instances) {
      const isPadded = service !== service.trim();
      const why = isPadded ? "remove the white space around its name" : whyNoHost(address);
      if (why !== null) throw new ServiceError("bad_parameter", `instance ${id}: ${why}`);
    }
    registry.register(definitions, "api", true);
    return [
      ...definitions.instances.map((instance) => {
        const why = whyNotInDns(instance);
        const note = why === null ? "" : `, but DNS omits it: ${why}`;
        return `registered ${instance.id} on ${registry.self.name}${note}`;
      }),
      ...definitions.checks.map(({ id, probe }) => `registered the ${probe.type} check ${id}`),
    ];
  }

  /** @param removals takes the statements for an instance that is not registered here */
  #deregister(
    principal: Principal,
    body: CatalogBody<"deregister">,
    removals: Statement[],
  ): string[] {
    const { registry, state } = this.#catalog;
    const [id, node] = [body.id, body.node || registry.self.name];
    const kind = body.check ? "check" : "instance";
    if (kind === "check" && node !== registry.self.name)
      throw badBody("deregister", "a check can be deregistered only at its own node");
    requireWrite(principal, kind === "check" ? "catalog_checks" : "catalog_instances");
    const own = (kind === "check" ? registry.checks : registry.instances).get(id);
    if (node === registry.self.name && own !== undefined) {
      registry.deregister(kind, id);
      const note = own.source === "file" ? "; a reload restores it from its definition file" : "";
      return [`deregistered ${id} on ${node}${note}`];
    }
    if (kind === "check") throw new ServiceError("not_found", `no such check on ${node}: ${id}`);
    if (state.file.instance(node, id) === null) throw noInstance(node, id);
    requireWrite(principal, "catalog_checks", "catalog_removals");
    removals.push(...removeInstance(node, id));
    return [`removed ${id} from ${node}`];
  }

  async #maintenance(principal: Principal, body: CatalogBody<"maintenance">): Promise<string[]> {
    const catalog = this.#catalog;
    const self = catalog.registry.self.name;
    const { id: instance, enable: isEnabled, reason, wait: waitSeconds } = body;
    const node = body.node || self;
    requireWrite(principal, "catalog_checks");
    const wish = { node, instance, isEnabled, reason };
    if (node === self) {
      if (instance !== "" && !catalog.registry.instances.has(instance))
        throw noInstance(node, instance);
      await setOwnMaintenance(catalog, wish);
    } else {
      requireWrite(principal, "catalog_removals");
      await catalog.whenReadable();
      if (!hasMaintenanceRow(catalog, wish)) await this.#requireKnown(node, instance);
      await setRemoteMaintenance(catalog, wish);
    }
    const what = instance === "" ? `node ${node}` : `${instance} on ${node}`;
    const effect =
      waitSeconds === 0 ? [] : await awaitMaintenance(this.#fleet, wish, waitSeconds * 1000);
    return [`${what} is ${isEnabled ? "in" : "not in"} maintenance`, ...effect];
  }

  /** A misspelt name must not pass for a drained host. @throws ServiceError */
  async #requireKnown(node: string, instance: string): Promise<void> {
    if (!(await isKnownNode(this.#catalog, this.#fleet, node))) {
      const hint = "patina members lists the nodes";
      throw new ServiceError("not_found", `no such node: ${node}`, { hint });
    }
    if (instance !== "" && this.#catalog.state.file.instance(node, instance) === null)
      throw noInstance(node, instance);
  }

  #confirm(principal: Principal, { id, name, changes }: CatalogBody<"confirm">): string[] {
    requireRead(principal, "catalog_checks");
    return this.#consumers.confirm(id, name, changes);
  }

  #heartbeat(principal: Principal, { id, status, output }: CatalogBody<"heartbeat">): string[] {
    requireWrite(principal, "catalog_checks");
    const { registry, checks, mirrorWatch } = this.#catalog;
    if (id === mirrorCheckId && !registry.checks.has(id)) {
      mirrorWatch.heard();
      return [`reported ${id} as passing`];
    }
    // An instance's id stands for its only check.
    const check = !registry.checks.has(id) && registry.instances.has(id) ? `service:${id}` : id;
    checks.heartbeat(check, status, output);
    return [`reported ${check} as ${status}`];
  }
}

/** Its keys are read like those of a Consul definition: in any letter case, and with null for absent. */
function parseBody<Action extends CatalogAction>(
  action: Action,
  json: string,
): CatalogBody<Action> {
  const schema = catalogBodies[action];
  const fields = new Fields(JSON.parse(json), action);
  const entries = Object.keys(schema.entries).map((name) => [name, fields.value(name)] as const);
  fields.finish();
  const given = Object.fromEntries(entries.filter(([, value]) => value !== undefined));
  const { success, output, issues } = safeParse(schema, given, { abortEarly: true });
  if (success) return output;
  throw badBody(action, `${getDotPath(issues[0])} ${issues[0].message}`);
}

function badBody(action: CatalogAction, message: string): ServiceError {
  return new ServiceError("bad_parameter", `${action}: ${message}`);
}

function definitionsOf({ service, files }: CatalogBody<"register">): Definitions {
  if ((service === undefined) === (files.length === 0))
    throw badBody("register", "give either service or files");
  if (service !== undefined) return parseService(service);
  try {
    return parseFiles(files);
  } catch (error) {
    throw error instanceof ConfigError ? new ServiceError("bad_parameter", error.message) : error;
  }
}

function noInstance(node: string, id: string): ServiceError {
  return new ServiceError("not_found", `no such service instance on ${node}: ${id}`, {
    hint: "patina services NAME shows the nodes and ids of a service's instances",
  });
}

/** Consul's `agent/` routes that change this node's registrations. Each answers once the change is on disk and visible here. */
import { Fields } from "../../../engine/catalog/definitions/fields.ts";
import { parseCheck, parseService } from "../../../engine/catalog/definitions/parse.ts";
import { setOwnMaintenance } from "../../../engine/catalog/maintenance.ts";
import type { Definitions } from "../../../engine/catalog/own/definitions.ts";
import { isStatus, type Status } from "../../../engine/catalog/records.ts";
import { requireRegister, requireWrite } from "../../../engine/catalog/rights.ts";
import { jsonOf } from "../body.ts";
import { flag } from "../parameters.ts";
import { done, Refusal } from "../reply.ts";
import type { Call, CallRoute } from "../route.ts";
import { ownInstance } from "./agent-reads.ts";

function register({ catalog, principal, parameters }: Call, definitions: Definitions): void {
  const replacesChecks = flag(parameters, "replace-existing-checks");
  requireRegister(principal, definitions);
  if (replacesChecks) requireWrite(principal, "catalog_checks");
  catalog.registry.register(definitions, "api", replacesChecks);
}

function heartbeat({ catalog, principal, name }: Call, status: Status, output: string): void {
  requireWrite(principal, "catalog_checks");
  catalog.checks.heartbeat(name, status, output);
}

function update(call: Call): void {
  const fields = new Fields(jsonOf(call.body), "update");
  const status = fields.text("status");
  if (!isStatus(status))
    throw new Refusal(400, 'Status must be "passing", "warning" or "critical"');
  // A program's output may hold any characters, and that must not make the heartbeat fail.
  const output = fields.value("output") ?? "";
  if (typeof output !== "string") throw new Refusal(400, "Output must be a string");
  heartbeat(call, status, output.toWellFormed());
}

const verbs = { pass: "passing", warn: "warning", fail: "critical" } as const;

/** @param instance "" for the node */
async function maintenance(call: Call, instance: string): Promise<typeof done> {
  const { catalog, principal, parameters } = call;
  requireWrite(principal, "catalog_checks");
  if (!parameters.get("enable")) throw new Refusal(400, "missing ?enable=true or ?enable=false");
  const isEnabled = flag(parameters, "enable");
  if (instance !== "") ownInstance(call);
  await setOwnMaintenance(catalog, { instance, isEnabled, reason: parameters.get("reason") ?? "" });
  return done;
}

const maintenanceRoutes: readonly CallRoute[] = [
  {
    method: "PUT",
    path: "agent/service/maintenance/",
    needs: "service ID",
    parameters: ["enable", "reason"],
    call: (call) => maintenance(call, call.name),
  },
  {
    method: "PUT",
    path: "agent/maintenance",
    parameters: ["enable", "reason"],
    call: (call) => maintenance(call, ""),
  },
];

type Change = Omit<CallRoute, "method" | "call"> & { readonly change: (call: Call) => void };

const changes: readonly Change[] = [
  {
    path: "agent/service/register",
    parameters: ["replace-existing-checks"],
    change: (call) => register(call, parseService(jsonOf(call.body))),
  },
  { path: "agent/check/register", change: (call) => register(call, parseCheck(jsonOf(call.body))) },
  { path: "agent/check/update/", needs: "check ID", isHeartbeat: true, change: update },
  ...Object.entries(verbs).map(([verb, status]) => ({
    path: `agent/check/${verb}/`,
    needs: "check ID",
    parameters: ["note"],
    isHeartbeat: true,
    change: (call: Call) => heartbeat(call, status, call.parameters.get("note") ?? ""),
  })),
  {
    path: "agent/service/deregister/",
    needs: "service ID",
    change: ({ catalog, principal, name }) => {
      requireWrite(principal, "catalog_instances");
      catalog.registry.deregister("instance", name);
    },
  },
  {
    path: "agent/check/deregister/",
    needs: "check ID",
    change: ({ catalog, principal, name }) => {
      requireWrite(principal, "catalog_checks");
      catalog.registry.deregister("check", name);
    },
  },
];

export const agentWrites = changes
  .map(
    ({ change, ...route }): CallRoute => ({
      ...route,
      method: "PUT",
      call: async (call) => {
        await call.catalog[route.isHeartbeat ? "report" : "change"](() => change(call));
        return done;
      },
    }),
  )
  .concat(maintenanceRoutes);

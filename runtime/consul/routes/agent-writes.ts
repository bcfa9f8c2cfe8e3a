/** Changes what is registered at this node. Each is answered once it is committed and shows in this node's answers. */
import { maintenanceCheck, maintenanceId } from "../../catalog/own/definitions.ts";
import { requireWrite } from "../../catalog/rights.ts";
import { flag } from "../parameters.ts";
import { done, Refusal } from "../reply.ts";
import type { Call, CallRoute } from "../route.ts";
import { ownInstance } from "./agent-reads.ts";

/** @param instance "" for the node */
function maintenance(call: Call, instance: string): void {
  const { catalog, principal, parameters } = call;
  requireWrite(principal, "catalog_checks");
  if (!parameters.get("enable")) throw new Refusal(400, "missing ?enable=true or ?enable=false");
  const isEnabled = flag(parameters, "enable");
  if (instance !== "") ownInstance(call);
  const check = maintenanceCheck(instance, parameters.get("reason") ?? "");
  if (isEnabled) catalog.registry.register({ instances: [], checks: [check] }, "api");
  else catalog.registry.deregister("check", maintenanceId(instance));
}

type Change = Omit<CallRoute, "method" | "call"> & { readonly change: (call: Call) => void };

const changes: readonly Change[] = [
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
  {
    path: "agent/service/maintenance/",
    needs: "service ID",
    parameters: ["enable", "reason"],
    change: (call) => maintenance(call, call.name),
  },
  {
    path: "agent/maintenance",
    parameters: ["enable", "reason"],
    change: (call) => maintenance(call, ""),
  },
];

export const agentWrites = changes.map(
  ({ change, ...route }): CallRoute => ({
    ...route,
    method: "PUT",
    call: async (call) => {
      change(call);
      await call.catalog.settled();
      return done;
    },
  }),
);

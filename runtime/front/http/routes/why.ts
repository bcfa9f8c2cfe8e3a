/** `POST /v1/why`: why members lack a row or differ in it, or do not offer a service's instances. */
import type { RowDiagnosis, ServiceDiagnosis } from "../../../client/wire/why.ts";
import { ServiceError } from "../../../engine/service/node-service.ts";
import { whyNoAccess } from "../../../engine/service/permissions.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { ApiContext } from "../api-context.ts";
import { type ApiRequest, callerOf } from "../exchange.ts";
import * as queryStrings from "./query-strings.ts";
import { keyIn } from "./tables.ts";

/** The tables behind the view `catalog_health`. A caller must be allowed to read them to ask about a service. */
const catalogTables = ["catalog_nodes", "catalog_instances", "catalog_checks", "catalog_members"];

export async function why(
  { service: { node, permissions, slots } }: ApiContext,
  request: ApiRequest,
): Promise<RowDiagnosis | ServiceDiagnosis> {
  const { table, service, node: only } = queryStrings.why.read(request);
  const caller = callerOf(request);
  const slot = slots.take("members");
  try {
    if (table !== undefined && (service ?? only) === undefined) {
      permissions.tables(caller, [foldCase(table)]);
      const readsAll = whyNoAccess(permissions.principalOf(caller), "reader") === null;
      const { whyRow } = await import("../../../engine/service/why/why-row.ts");
      return await whyRow(node, table, keyIn(request), readsAll);
    }
    if (service !== undefined && table === undefined) {
      permissions.tables(caller, catalogTables);
      const { whyService } = await import("../../../engine/service/why/why-service.ts");
      return await whyService(node, service, only ?? null);
    }
    throw new ServiceError("bad_parameter", "name one table or one service", {
      hint: "use /v1/why?table=NAME with the row's key as the body, or /v1/why?service=NAME",
    });
  } finally {
    slot.release();
  }
}

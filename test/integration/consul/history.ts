/** Draws what programs and operators do to one node over time. Few names, so that the steps meet each other. */
import type { Draw } from "../../../sim/random-schema/draw.ts";

export type Request = readonly [line: string, body?: unknown];

export interface Step {
  readonly requests: readonly Request[];
  /** Then the node is stopped with this signal, and started again. */
  readonly signal?: NodeJS.Signals;
  /** A check whose short TTL then runs out; with a signal, while the node is down. */
  readonly expires?: string;
}

export const shortTtlMs = 1500;
const register = "PUT agent/service/register";
const external = { Node: "ext", Address: "10.0.0.9" };

export function drawHistory(draw: Draw, length: number): Step[] {
  const definitions = new Map<string, object>();
  const fields = () => ({
    Name: draw.one(["web", "web", "db"]),
    Port: draw.one([80, 81]),
    Tags: draw.one([[], ["v1"], ["v2"]]),
    Meta: draw.one([{}, { k: "v" }]),
    EnableTagOverride: draw.chance(60),
    Check: draw.one([null, { TTL: "1h" }, { TTL: "1h", Status: "passing" }]),
  });
  const define = (ID: string, change: object, query = ""): Request => {
    definitions.set(ID, { ID, ...fields(), ...definitions.get(ID), ...change });
    return [register + query, definitions.get(ID)];
  };
  const one = (...request: Request): Step => ({ requests: [request] });
  const expiry = (id: string): Step => ({
    requests: [
      [register, { ...(define(id, {})[1] as object), Check: { TTL: `${shortTtlMs}ms` } }],
      [`PUT agent/check/pass/service:${id}`],
    ],
    expires: `service:${id}`,
  });
  const signal = (): NodeJS.Signals => draw.one(["SIGTERM", "SIGKILL"]);
  const status = () => draw.one(["passing", "warning", "critical"]);
  const key = () => draw.one(["kv/a", "kv/a/b", "kv/%F0%9F%98%80", "kv/%EF%BD%81"]);
  const kinds: [weight: number, step: (id: string) => Step][] = [
    [4, (id) => one(...define(id, fields()))],
    [6, (id) => one(...define(id, {}))],
    [8, (id) => one(...define(id, Object.fromEntries([draw.one(Object.entries(fields()))])))],
    [2, (id) => one(...define(id, fields(), "?replace-existing-checks=true"))],
    [
      8,
      (id) =>
        one(`PUT agent/check/update/${draw.one([`service:${id}`, "lone"])}`, { Status: status() }),
    ],
    [
      3,
      (id) =>
        one("PUT agent/check/register", {
          Name: "lone",
          TTL: "1h",
          Status: status(),
          ServiceID: draw.one([id, ""]),
        }),
    ],
    [2, (id) => one(`PUT agent/check/deregister/${draw.one([`service:${id}`, "lone"])}`)],
    [3, (id) => one(`PUT agent/service/deregister/${id}`)],
    [2, (id) => one(`PUT agent/service/maintenance/${id}?reason=r&enable=${draw.chance(50)}`)],
    [1, () => one(`PUT agent/maintenance?reason=r&enable=${draw.chance(30)}`)],
    [
      2,
      (ID) =>
        one("PUT catalog/register", {
          ...external,
          Service: { ID, Service: "web", Port: fields().Port },
        }),
    ],
    [
      2,
      (id) =>
        one("PUT catalog/register", {
          ...external,
          Check: { Name: id, ServiceID: id, Status: status() },
        }),
    ],
    [1, (id) => one("PUT catalog/deregister", { Node: "ext", ServiceID: draw.one([id, ""]) })],
    [3, () => one(`PUT ${key()}${draw.one(["", "?flags=7"])}`, draw.one(["x", "y"]))],
    [1, () => one(`DELETE ${key()}${draw.one(["", "?recurse"])}`)],
    [1, expiry],
    [1, (id) => ({ ...(draw.chance(50) ? expiry(id) : { requests: [] }), signal: signal() })],
  ];
  const lots = kinds.flatMap(([weight, step]) => Array<typeof step>(weight).fill(step));
  return Array.from({ length }).flatMap(() => {
    const id = draw.one(["a", "b"]);
    const step = draw.one(lots)(id);
    // A short TTL that stayed would run out at a time that depends on the machine.
    return step.expires ? [step, one(...define(id, { Check: { TTL: "1h" } }))] : [step];
  });
}

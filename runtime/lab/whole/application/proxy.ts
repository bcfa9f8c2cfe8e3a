/** Asks a host's node where the service runs, in all the ways that a proxy might. */
import { LiveRows } from "../clients/live-rows.ts";
import type { WholeHost } from "../hosts/host.ts";
import { Attempts } from "./attempts.ts";
import { running } from "../../os/kernel/thread.ts";

const routes = "SELECT address FROM catalog_health WHERE service = 'web' AND state <> 'critical'";
const everyMs = 2000;
const options = { timeoutMs: 5000 };

/** One way to ask. */
export class Lookup extends Attempts {
  /** The addresses in the last answer. */
  offered: readonly string[] = [];
  /** When that answer was asked for. */
  askedUs = 0;
  /** Of a live query: when each address has left it, however briefly. The judge clears this. */
  readonly droppedUs = new Map<string, number>();
}

/** Asks until the signal is aborted. @returns the lookups by name */
export function startProxy(host: WholeHost, signal: AbortSignal): Map<string, Lookup> {
  let live: LiveRows | null = null;
  let whyEnded = "no rows yet";
  const ways: Record<string, (lookup: Lookup) => Promise<readonly string[]>> = {
    SQL: async () => (await host.rows(routes, options)).flat(),
    async DNS() {
      const { code, addresses } = await host.dig("web.service.consul");
      if (code !== "NOERROR" && code !== "NXDOMAIN") throw new Error(code);
      return addresses;
    },
    async "Consul's API"() {
      const answer = await host.consul.get("/v1/health/service/web?passing", options);
      const entries = answer.required().json as { Node: { Address: string } }[];
      return entries.map(({ Node }) => Node.Address);
    },
    "a live query"({ droppedUs }) {
      if (live === null) {
        live = new LiveRows(host.api, routes, signal);
        live.deleted = ([address]) => void droppedUs.set(address, running().nowUs);
        void live.ended.then((answer) => ([live, whyEnded] = [null, answer.toString()]));
      }
      const { rows } = live;
      return rows === null ? Promise.reject(new Error(whyEnded)) : Promise.resolve(rows.flat());
    },
  };
  const lookups = new Map<string, Lookup>();
  for (const [name, ask] of Object.entries(ways)) {
    const lookup = new Lookup();
    lookups.set(name, lookup);
    void lookup.repeat(everyMs, signal, async () => {
      const { nowUs } = running();
      lookup.offered = await ask(lookup);
      lookup.askedUs = nowUs;
    });
  }
  return lookups;
}

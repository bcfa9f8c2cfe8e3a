/**
 * All that the peers will write, signed before any node starts. Each host first registers its instances in the catalog.
 * Every later write changes the status and output of one health check, at a random host.
 */
import seedrandom from "seedrandom";
import { assert } from "../../core/base/assert.ts";
import type { ActorId } from "../../core/base/ids.ts";
import type { Value } from "../../core/crdt/value.ts";
import type { Chunk } from "../../core/node/store.ts";
import { encodeChunks, type RowChange } from "../../core/wire/changes.ts";
import { targetChunkBytes } from "../../core/wire/limits.ts";
import type { Host } from "./hosts.ts";

export const instancesPerHost = 10;

export interface Write {
  /** Counts from 1, over all hosts. It becomes the check's output, so the file shows which writes it has. */
  readonly number: number;
  readonly host: Host;
  readonly check: string;
  readonly chunk: Chunk;
}

export class History {
  readonly registrations: readonly Chunk[];
  readonly writes: Write[] = [];
  readonly #byActor = new Map<ActorId, Chunk[]>();
  readonly #beganMs = Date.now();
  #timestamps = 0;

  constructor(hosts: readonly Host[], writes: number) {
    this.registrations = hosts.map((host, i) => this.#sign(host, registrationOf(host, i)));
    const random = seedrandom("crowd");
    const failing = new Set<string>();
    for (let number = 1; number <= writes; number++) {
      const host = hosts[Math.floor(random() * hosts.length)] as Host;
      const check = checkId(Math.floor(random() * instancesPerHost));
      const { name } = host.identity;
      const wasFailing = failing.delete(`${name} ${check}`);
      if (!wasFailing) failing.add(`${name} ${check}`);
      const cells = { status: wasFailing ? "passing" : "critical", output: String(number) };
      const chunk = this.#sign(host, [rowOf("catalog_checks", [name, check], cells)]);
      this.writes.push({ number, host, check, chunk });
    }
  }

  /** An actor's versions from the first on; undefined if it is none of the peers. */
  versionsOf(actor: ActorId): readonly Chunk[] | undefined {
    return this.#byActor.get(actor);
  }

  #sign({ identity: { actor }, signer }: Host, rows: readonly RowChange[]): Chunk {
    const [payload, ...rest] = encodeChunks(rows, targetChunkBytes);
    assert(payload !== undefined && rest.length === 0, "a version fits one chunk");
    const versions = this.#byActor.get(actor) ?? [];
    this.#byActor.set(actor, versions);
    const timestamp = this.#timestamps++;
    const hlc = { ms: this.#beganMs + Math.floor(timestamp / 1000), counter: timestamp % 1000 };
    const unsigned = { actor, version: versions.length + 1, index: 0, count: 1, hlc, payload };
    const chunk = { ...unsigned, seal: signer.seal(unsigned) };
    versions.push(chunk);
    return chunk;
  }
}

/** A service has ten instances, on neighbouring hosts. */
function registrationOf({ identity, ip }: Host, index: number): RowChange[] {
  const { name, region, nodeId: id, address: member } = identity;
  const slots = Array.from({ length: instancesPerHost }, (_, slot) => slot);
  const addresses = { address: ip, meta: "{}", tagged_addresses: "{}" };
  const instances = slots.map((slot) =>
    rowOf("catalog_instances", [name, instanceId(slot)], {
      service: `service-${Math.floor(index / 10)}-${slot}`,
      tags: '["v1"]',
      port: 8000 + slot,
      ...addresses,
      weight_passing: 1,
      weight_warning: 1,
      tag_override: 0,
      registration: "",
    }),
  );
  const checks = slots.map((slot) =>
    rowOf("catalog_checks", [name, checkId(slot)], {
      instance: instanceId(slot),
      name: "answers",
      type: "http",
      status: "passing",
      output: "0",
      notes: "",
      registration: "",
    }),
  );
  const node = rowOf("catalog_nodes", [name], { id, region, ...addresses, member });
  return [...checks, ...instances, node];
}

function rowOf(table: string, key: readonly Value[], values: Record<string, Value>): RowChange {
  const cells = Object.entries(values).map(([column, value]) => ({ column, value }));
  return { table, key, causalLength: 1, cells };
}

function instanceId(slot: number): string {
  return `instance${slot}`;
}

function checkId(slot: number): string {
  return `service:${instanceId(slot)}`;
}

/** Checks that the last write wins. Simulated nodes write the same cells a second apart, often with the value already there. */
import { pick } from "../../../../../sim/kernel/rng.ts";
import { sleep } from "../../../os/builtins/timers.ts";
import type { Stage } from "../../application/stage.ts";
import type { WholeHost } from "../../hosts/host.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";

/** Far more than the skew between correct clocks. */
const pauseMs = 1000;
const rounds = 3;
const cellsOfEachWay = 8;

interface Way {
  readonly name: string;
  /** @returns whether the write is acknowledged */
  write(host: WholeHost, cell: string, value: number): Promise<boolean>;
  read(host: WholeHost, cell: string): Promise<unknown>;
}

const update = (cell: string, value: number): string =>
  `UPDATE switches SET state = ${value} WHERE id = '${cell}'`;
const upsert = (cell: string, value: number): string =>
  `INSERT INTO switches VALUES ('${cell}', ${value}) ON CONFLICT (id) DO UPDATE SET state = excluded.state`;

async function select(host: WholeHost, cell: string): Promise<unknown> {
  return (await host.rows(`SELECT state FROM switches WHERE id = '${cell}'`))[0]?.[0];
}

const ways: readonly Way[] = [
  ...Object.entries({ update, upsert }).flatMap(([form, statement]): Way[] => [
    {
      name: `http-${form}`,
      write: async (host, ...what) => (await host.write([statement(...what)])).status === 200,
      read: select,
    },
    {
      name: `postgres-${form}`,
      async write(host, ...what) {
        const session = host.session();
        const { code } = await session.ask(statement(...what));
        session.close();
        return code === null;
      },
      read: select,
    },
  ]),
  {
    name: "consul",
    write: async (host, cell, value) =>
      (await host.consul("PUT", `/v1/kv/${cell}`, value)).status === 200,
    read: async (host, cell) => Number((await host.consul("GET", `/v1/kv/${cell}?raw`)).text),
  },
];

const cells = ways.flatMap((way) =>
  Array.from({ length: cellsOfEachWay }, (_, i) => ({ way, cell: `${way.name}-${i}` })),
);

export const switchesTable = "CREATE TABLE switches (id TEXT NOT NULL PRIMARY KEY, state INTEGER)";

export class LaterWrites {
  readonly #stage: Stage;
  /** The last write to each cell. A cell is not checked if a write to it has failed, or was made while a clock was wrong. */
  readonly #last = new Map<string, { readonly node: HostedNode; readonly value: number }>();
  readonly #unjudged = new Set<string>();

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  async prepare(): Promise<void> {
    const { host } = this.#stage.now.nodes[0] as HostedNode;
    for (const { way, cell } of cells)
      await (way.read === select ? host.write([upsert(cell, 0)]) : way.write(host, cell, 0));
    (await host.write(["SELECT 1"], "?wait=all&wait_timeout=60")).required();
  }

  async write(): Promise<void> {
    const { now, rng } = this.#stage;
    const writeOne = async ({ way, cell }: (typeof cells)[number]): Promise<void> => {
      const [node, value] = [pick(rng, now.members), rng.below(2)];
      const hadWrongClock = now.has("clock");
      const isAcknowledged = await way.write(node.host, cell, value);
      if (!isAcknowledged || hadWrongClock || now.has("clock")) this.#unjudged.add(cell);
      this.#last.set(cell, { node, value });
    };
    for (let round = 0; round < rounds; round++) {
      await Promise.all(cells.map(writeOne));
      await sleep(pauseMs);
    }
  }

  /** Call when the nodes have settled, and so show the same rows. */
  async check(): Promise<void> {
    const { sides } = this.#stage.now;
    for (const { way, cell } of cells) {
      const { node, value } = this.#last.get(cell) ?? {};
      if (node === undefined || this.#unjudged.has(cell)) continue;
      if (node.lostDiskAfter !== null || !sides.flat().includes(node)) continue;
      const shown = await way.read(node.host, cell);
      const text = `${cell} is ${String(shown)}, although the last write to it has set ${value}`;
      if (shown !== value) this.#stage.report("final-rows", "later-write", node, text);
    }
  }
}

/** Nodes whose schema files differ: who says so, when, and in what words. */
import { describe, expect, test } from "vitest";
import { SchemaWatch } from "../../../../../../runtime/engine/replication/main-thread/schema-watch.ts";

const old = "CREATE TABLE t (k INTEGER PRIMARY KEY, zip TEXT, state TEXT DEFAULT 'new')";
const grown = old.replace("zip TEXT", "zip TEXT, city TEXT");

/** One node's view of a cluster in which each peer has a schema of its own; null: it does not tell. */
class Cluster {
  own = old;
  readonly peers = new Map<string, string | null>();
  readonly down = new Set<string>();
  readonly fresh = new Set<string>();
  readonly logged: string[] = [];
  readonly hinted: string[] = [];
  asked = 0;
  nowMs = 0;
  readonly watch = new SchemaWatch({
    own: () => this.own.split("; "),
    ask: (peer) => {
      this.asked++;
      const sql = this.peers.get(peer) ?? null;
      return Promise.resolve(sql === null ? null : sql.split("; "));
    },
    hint: (peer) => this.hinted.push(peer),
    self: () => "n1",
    peers: () => [...this.peers.keys()].filter((peer) => !this.down.has(peer)),
    nameOf: (peer) => peer.toUpperCase(),
    isHere: (peer) => !this.down.has(peer),
    isNew: (peer) => this.fresh.has(peer),
    log: (level, message, fields) => {
      const { nodes, differences } = fields as { nodes?: string[]; differences?: string };
      this.logged.push([level, nodes?.join() ?? message, differences].join(" ").trim());
    },
  });

  /** A digest of the peer comes, as after a reload there. */
  set(peer: string, sql: string | null): void {
    this.peers.set(peer, sql);
    this.watch.heard(this.nowMs, peer, sql === this.own ? null : `hash of ${sql}`);
  }

  async run(seconds: number): Promise<void> {
    for (let i = 0; i < seconds; i += 2) {
      this.nowMs += 2000;
      await this.watch.poll(this.nowMs);
    }
  }
}

describe("different schemas", () => {
  test("a different column type is a warning, logged once within seconds with table and column, as is its end", async () => {
    const cluster = new Cluster();
    const wrong = old.replace("zip TEXT", "zip INTEGER").replace("'new'", "'old'");
    cluster.set("n2", wrong);
    cluster.set("n3", wrong);
    await cluster.run(4);
    expect(cluster.logged).toEqual([]);
    await cluster.run(3600);
    const what = "t.zip: type TEXT here, INTEGER there; t.state: default 'new' here, 'old' there";
    expect(cluster.logged).toEqual([`warn N2,N3 ${what}`]);
    expect([cluster.watch.lines, cluster.watch.peers]).toEqual([[`N2, N3: ${what}`], 2]);
    // Taken down, and back with an empty database and the right file.
    cluster.down.add("n2").add("n3");
    expect([cluster.watch.lines, cluster.watch.peers]).toEqual([[], 0]);
    await cluster.run(10);
    expect(cluster.logged).toHaveLength(1);
    cluster.down.clear();
    cluster.set("n2", old);
    expect(cluster.watch.peers).toBe(1);
    cluster.set("n3", old);
    expect(cluster.logged.slice(1)).toEqual(["info nodes have the same schema again"]);
  });

  test("a rollout is logged as info, once on each side, and when it ends", async () => {
    const cluster = new Cluster();
    const names = Array.from({ length: 30 }, (_, i) => `n${i}`);
    for (const name of names) cluster.peers.set(name, old);
    for (const [i, name] of names.entries()) {
      cluster.set(name, grown);
      await cluster.run(60);
      if (i !== 14) continue;
      cluster.own = grown;
      cluster.watch.ownChanged(cluster.nowMs);
      // Digests tell of some at once, and of those who have followed much later.
      for (const other of names.slice(i + 1)) cluster.set(other, old);
      await cluster.run(60);
    }
    await cluster.run(60);
    expect(cluster.logged).toEqual([
      "info N0 t.city: column only there",
      expect.stringMatching(/^info N15,.* t\.city: column only here$/),
      "info nodes have the same schema again",
    ]);
    expect(cluster.watch.lines).toEqual([]);
  });

  test("a stuck rollout becomes a warning, and one that takes seconds is not logged", async () => {
    const cluster = new Cluster();
    cluster.set("n2", grown);
    await cluster.run(2);
    cluster.set("n2", old);
    await cluster.run(60);
    expect(cluster.logged).toEqual([]);
    cluster.set("n2", grown);
    await cluster.run(590);
    expect(cluster.logged).toEqual(["info N2 t.city: column only there"]);
    await cluster.run(3600);
    expect(cluster.logged.slice(1)).toEqual(["warn N2 t.city: column only there"]);
  });

  test("nodes that differ as they meet were given different files, unless this one has just got others", async () => {
    for (const grew of [false, true]) {
      const cluster = new Cluster();
      cluster.fresh.add("n2");
      if (grew) cluster.watch.ownChanged(0);
      cluster.set("n2", grown);
      await cluster.run(10);
      expect(cluster.logged).toEqual([`${grew ? "info" : "warn"} N2 t.city: column only there`]);
    }
  });

  test("a peer that sends no details is logged as info", async () => {
    const cluster = new Cluster();
    cluster.set("n2", null);
    await cluster.run(3600);
    expect(cluster.logged).toEqual([
      "info N2 the details are unknown, because it has not sent them",
    ]);
    expect(cluster.asked).toBeLessThan(200);
  });

  test("tables in another order, which have another hash, are no difference", async () => {
    const cluster = new Cluster();
    cluster.set(
      "n2",
      old.replace("zip TEXT, state TEXT DEFAULT 'new'", "state TEXT DEFAULT 'new', zip TEXT"),
    );
    await cluster.run(3600);
    expect([cluster.logged, cluster.watch.lines, cluster.watch.peers]).toEqual([[], [], 0]);
    expect(cluster.asked).toBeLessThan(10);
  });
});

describe("different UNIQUE indexes, which the hash does not cover", () => {
  const zip = "CREATE UNIQUE INDEX a ON t (zip)";
  const same = "create unique index b on T ( [ZIP] )";
  const some = "CREATE UNIQUE INDEX a ON t (lower(zip)) WHERE state = 'New'";

  test("one node alone reloads: it finds out, has the others ask, and each says when it is over", async () => {
    const cluster = new Cluster();
    for (const peer of ["n2", "n3"]) cluster.peers.set(peer, old);
    cluster.own = `${old}; ${zip}`;
    cluster.watch.ownChanged(cluster.nowMs);
    expect(cluster.watch.peers).toBe(0);
    await cluster.run(60);
    const what = "t: UNIQUE index (zip) here, none there";
    expect(cluster.logged).toEqual([`info N2,N3 ${what}`]);
    expect([cluster.watch.lines, cluster.watch.peers]).toEqual([[`N2, N3: ${what}`], 2]);
    expect(cluster.hinted).toEqual(expect.arrayContaining(["n2", "n3"]));
    expect(cluster.hinted).toHaveLength(2);
    await cluster.run(700);
    expect(cluster.logged.slice(1)).toEqual([`warn N2,N3 ${what}`]);
    for (const peer of ["n2", "n3"]) cluster.peers.set(peer, `${old}; ${same}`);
    await cluster.run(60);
    expect(cluster.logged.slice(2)).toEqual(["info nodes have the same schema again"]);
    expect(cluster.watch.peers).toBe(0);
    const { asked } = cluster;
    await cluster.run(3600);
    expect(cluster.asked).toBe(asked);
  });

  test("a hint counts while a difference of tables is over and no digest has said so", async () => {
    const cluster = new Cluster();
    cluster.set("n2", grown);
    await cluster.run(4);
    cluster.own = grown;
    cluster.watch.ownChanged(cluster.nowMs);
    await cluster.run(4);
    expect(cluster.watch.peers).toBe(0);
    cluster.peers.set("n2", `${grown}; ${zip}`);
    cluster.watch.compare("n2", cluster.nowMs);
    await cluster.run(4);
    cluster.watch.heard(cluster.nowMs, "n2", null);
    expect(cluster.watch.lines).toEqual(["N2: t: UNIQUE index none here, (zip) there"]);
    cluster.peers.set("n2", grown);
    await cluster.run(60);
    expect(cluster.watch.peers).toBe(0);
  });

  test("a node that gets a hint asks the peer; a peer that does not answer is no difference", async () => {
    const cluster = new Cluster();
    cluster.peers.set("n2", `${old}; ${some}`).set("n3", null);
    cluster.watch.compare("n2", 0);
    cluster.watch.compare("n3", 0);
    await cluster.run(10);
    expect(cluster.watch.lines).toEqual([
      "N2: t: UNIQUE index none here, (lower(zip)) WHERE state = 'New' there",
    ]);
  });
});

/** Givers and a taker of snapshots, with real files, on a network and a clock that the test drives. */
import { createHash, randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { copyFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { type Address, address } from "../../../../../../../core/base/ids.ts";
import type { HostMessage } from "../../../../../../../core/wire/host-messages.ts";
import { nearestFirst } from "../../../../../../../runtime/engine/replication/thread/snapshots/exchange.ts";
import { SnapshotSender } from "../../../../../../../runtime/engine/replication/thread/snapshots/sender.ts";
import { SnapshotReceiver } from "../../../../../../../runtime/engine/replication/thread/snapshots/receiver.ts";
import { partBytes } from "../../../../../../../runtime/engine/replication/thread/snapshots/transfer.ts";
import { removeSnapshots } from "../../../../../../../runtime/engine/writer/rebuild/database-files.ts";
import { deep } from "../../../../../../depth.ts";

const [self, near, far] = [address("self"), address("near"), address("far")];
const sha256 = (bytes: Uint8Array) => createHash("sha256").update(bytes).digest("hex");
const databases = new Map([
  [near, randomBytes(11 * partBytes + 5)],
  [far, randomBytes(2 * partBytes)],
]);

interface Mail {
  from: Address;
  to: Address;
  message: HostMessage;
}

class World {
  readonly folder = mkdtempSync(join(tmpdir(), "patina-snapshots-"));
  readonly givers = new Map<Address, SnapshotSender>();
  taker: SnapshotReceiver;
  purpose = "era 1";
  readonly mail: Mail[] = [];
  nowMs = 0;
  /** Parts with content that have arrived. */
  parts = 0;
  progress = "";
  takenFrom: Address | null = null;
  isWhole = false;
  loses: (mail: Mail) => boolean = () => false;

  constructor() {
    onTestFinished(() => rmSync(this.folder, { recursive: true }));
    for (const [peer, bytes] of databases) {
      writeFileSync(join(this.folder, peer), bytes);
      this.start(peer);
    }
    writeFileSync(join(this.folder, self), "");
    this.taker = this.newTaker();
  }

  newTaker(): SnapshotReceiver {
    removeSnapshots(join(this.folder, self));
    this.takenFrom = null;
    return new SnapshotReceiver({
      ...this.#host(self),
      progress: (what) => void (this.progress = what),
      nameOf: String,
      taken: (from, path, digest) => {
        const bytes = readFileSync(path);
        this.takenFrom = from;
        this.isWhole = sha256(bytes) === digest && bytes.equals(databases.get(from) as Buffer);
      },
    });
  }

  start(peer: Address, mayGive = true): void {
    const host = this.#host(peer);
    removeSnapshots(host.dbPath);
    const copy = (to: string) => copyFile(host.dbPath, to);
    this.givers.set(peer, new SnapshotSender({ ...host, mayGive: () => mayGive, copy }));
  }

  #host(from: Address) {
    return {
      dbPath: join(this.folder, from),
      nowMs: () => this.nowMs,
      send: (to: Address, message: HostMessage) => void this.mail.push({ from, to, message }),
      log: () => {},
    };
  }

  async run(seconds: number): Promise<void> {
    for (let i = 0; i < seconds; i++, this.nowMs += 1000) {
      this.taker.want([near, far], this.purpose);
      for (const giver of this.givers.values()) await giver.tick();
      for (let mail = this.mail.shift(); mail !== undefined; mail = this.mail.shift()) {
        if (this.loses(mail)) continue;
        const { from, to, message } = mail;
        if (message.kind === "askSnapshot")
          await this.givers.get(to)?.asked(from, message.id, message.from);
        if (message.kind !== "snapshotPart") continue;
        if (message.id !== 0) this.parts++;
        await this.taker.heard(from, message);
      }
    }
  }

  get files(): string[] {
    return readdirSync(this.folder).filter((name) => /snapshot(?!-note)/.test(name));
  }
}

test("CT11: peers of the region come first, then those that answer soonest", () => {
  const unknown = address("unknown");
  const rtts = new Map([
    [near, 9],
    [far, 80],
    [self, 2],
  ]);
  const order = nearestFirst([unknown, far, self, near], (peer) => peer === near, rtts);
  expect(order).toEqual([near, self, far, unknown]);
});

test("CT11, TR03: the snapshot comes from the first peer, which removes its copy at once", async () => {
  const world = new World();
  await world.run(1);
  expect(world).toMatchObject({ takenFrom: near, isWhole: true, files: ["self.snapshot"] });
});

test("CT11, TR02: after a cut of five minutes no part comes twice", async () => {
  const world = new World();
  world.loses = () => world.parts >= 9 && world.nowMs < 300_000;
  await world.run(305);
  expect(world).toMatchObject({ takenFrom: near, isWhole: true });
  // The other peer was asked meanwhile, and may have sent its two.
  expect(world.parts).toBeLessThanOrEqual(12 + 2);
});

test.each([
  ["in the middle", 9, "era 1", 12],
  ["at the end", 12, "era 1", 12],
  ["in the middle, with a purge round since", 9, "era 2", 9 + 12],
  ["at the end, with a purge round since", 12, "era 2", 12 + 12],
])("TR04: the receiver restarts %s", async (_, before, purpose, parts) => {
  const world = new World();
  world.loses = () => world.parts >= before && world.nowMs === 0;
  await world.run(1);
  world.taker = world.newTaker();
  world.purpose = purpose;
  await world.run(1);
  expect(world).toMatchObject({ takenFrom: near, isWhole: true, parts });
});

test("TR04: a download that is not needed after a restart is removed", async () => {
  const world = new World();
  await world.run(1);
  world.taker = world.newTaker();
  expect(world.files).toEqual(["self.snapshot"]);
  world.nowMs += 600_000;
  world.taker.idle();
  await expect.poll(() => world.files).toEqual([]);
});

test("CT11, TR01: a download that changes to another sender keeps no bytes of the first, longer snapshot", async () => {
  const world = new World();
  world.loses = ({ from }) => from === near && world.parts >= 9;
  await world.run(12);
  expect(world).toMatchObject({ takenFrom: far, isWhole: true });
});

test("CT11, TR02: the next peer is asked at once when one has no snapshot, or gave a bad one", async () => {
  const world = new World();
  world.start(near, false);
  await world.run(2);
  expect(world.takenFrom).toBe(far);
  world.start(near);
  world.taker.refuse("its digest differs");
  await world.run(1);
  expect(world).toMatchObject({ takenFrom: near, isWhole: true });
});

test("CT11, TR02: a disk that fails midway is reported, and tried again", async () => {
  const world = new World();
  const partial = join(world.folder, "self.snapshot-partial");
  world.loses = () => world.parts >= 3 && world.nowMs === 0;
  await world.run(1);
  rmSync(partial);
  mkdirSync(partial);
  await world.run(5);
  expect(world).toMatchObject({ takenFrom: null, files: ["self.snapshot-partial"] });
  expect(world.progress).toMatch(/could not store.*EISDIR/);
  rmSync(partial, { recursive: true });
  await world.run(30);
  expect(world).toMatchObject({ takenFrom: near, isWhole: true });
});

test("CT11: a snapshot that the disk has no room for is not begun", async () => {
  const world = new World();
  world.loses = ({ message }) => {
    if (message.kind === "snapshotPart")
      Object.assign(message, message.id > 0 && { total: 2 ** 52 });
    return false;
  };
  await world.run(1);
  expect(world.progress).toMatch(/not enough disk space in .* MB needed/);
  expect(world.files).toEqual([]);
});

test("CT11: whatever is lost and whoever restarts, one whole snapshot arrives and no other file stays", async () => {
  const fault = fc.constantFrom("none", "none", "none", "lose", "lose", "cut", "restart");
  const faults = fc.array(fault, { maxLength: 40, size: "max" });
  const property = fc.asyncProperty(faults, async (drawn) => {
    const world = new World();
    let [next, cutUntilMs] = [0, 0];
    world.loses = ({ from, to }) => {
      if (world.nowMs < cutUntilMs) return true;
      const now = drawn[next++] ?? "none";
      if (now === "cut") cutUntilMs = world.nowMs + 15_000;
      if (now === "restart") world.start(from === self ? to : from);
      return now !== "none";
    };
    await world.run(1500);
    expect(world).toMatchObject({ isWhole: true, files: ["self.snapshot"] });
  });
  await fc.assert(property, { numRuns: deep(14) });
});

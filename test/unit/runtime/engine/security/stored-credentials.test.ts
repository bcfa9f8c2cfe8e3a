/** Credentials that a node finds in its database, and verifies only when a version needs them. */
import { X509Certificate } from "node:crypto";
import { beforeAll, expect, onTestFinished, test, vi } from "vitest";
import {
  ActorKeys,
  maxActorsPerCertificate,
} from "../../../../../runtime/engine/security/actor-keys.ts";
import {
  nameIn,
  nameRecordOf,
  ownerOf,
} from "../../../../../runtime/engine/security/credential-owner.ts";
import {
  type Credential,
  makeCredential,
  tryParse,
} from "../../../../../runtime/engine/security/credentials.ts";
import { packed } from "./packed.ts";
import { clusterId, clusterName, type Fleet, makeFleet } from "./fleet.ts";

let fleet: Fleet;
let alice: Credential;
let bob: Credential;

beforeAll(async () => {
  fleet = await makeFleet();
  alice = (await fleet.node("alice")).credential;
  bob = (await fleet.node("Bob")).credential;
});

type Row = readonly [key: string, bytes: Uint8Array];

const rowOf = ({ keyId, bytes }: Credential): Row => [keyId, bytes];

function opened(...rows: Row[]): ActorKeys {
  const stored = packed(rows);
  return new ActorKeys({ clusterId, cluster: clusterName, ca: fleet.authority.cert, stored });
}

function spyOnVerify() {
  const verify = vi.spyOn(X509Certificate.prototype, "verify");
  onTestFinished(() => verify.mockRestore());
  return verify;
}

test("a stored credential is verified once, when its key is needed, and not for its name", () => {
  const verify = spyOnVerify();
  const actorKeys = opened(rowOf(alice), rowOf(bob));
  expect([actorKeys.size, actorKeys.nameOf(bob.actor)]).toEqual([2, "Bob"]);
  expect(["bob", "ALICE", "carol"].map((name) => actorKeys.hasName(name))).toEqual([
    true,
    true,
    false,
  ]);
  expect(actorKeys.credential(bob.keyId)).toEqual(Buffer.from(bob.bytes));
  expect(verify).not.toHaveBeenCalled();
  for (let i = 0; i < 2; i++)
    expect(actorKeys.find(alice.keyId)).toMatchObject({ actor: alice.actor, former: false });
  expect(verify).toHaveBeenCalledTimes(1);
});

test("a key that is no longer used is dropped from memory, and one in use is not", async () => {
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const actorKeys = opened(rowOf(alice), rowOf(bob));
  const before = [actorKeys.find(alice.keyId), actorKeys.find(bob.keyId)];
  for (const name of ["carol", "dave"]) {
    vi.advanceTimersByTime(3_600_000);
    expect(actorKeys.learn((await fleet.node(name)).credential.bytes).type).toBe("learnt");
    expect(actorKeys.find(alice.keyId)).toBe(before[0]);
  }
  expect(actorKeys.find(bob.keyId)).not.toBe(before[1]);
  expect(actorKeys.find(bob.keyId)?.actor).toBe(bob.actor);
});

test("a stored key proves only history once its authority is no longer trusted", async () => {
  const other = await makeFleet();
  const stranger = (await other.node("stranger")).credential;
  const actorKeys = opened(rowOf(alice), rowOf(stranger));
  const areFormer = () => [alice, stranger].map(({ keyId }) => actorKeys.find(keyId)?.former);
  expect(areFormer()).toEqual([false, true]);
  actorKeys.trust(other.authority.cert);
  expect(areFormer()).toEqual([true, false]);
});

test("a damaged row, or one under another key's id, proves nothing until a peer sends the credential", () => {
  for (const bytes of [bob.bytes, alice.bytes.subarray(0, 100), new Uint8Array()]) {
    const actorKeys = opened([alice.keyId, bytes]);
    expect(actorKeys.find(alice.keyId)).toBeUndefined();
    expect(actorKeys.learn(alice.bytes).type).toBe("learnt");
    expect(actorKeys.find(alice.keyId)?.actor).toBe(alice.actor);
  }
});

test("a name record keeps the name taken and names the actor, but has no key", () => {
  const actorKeys = opened([bob.actor, nameRecordOf(bob.bytes, bob.name) as Uint8Array]);
  expect([actorKeys.hasName("bob"), actorKeys.nameOf(bob.actor)]).toEqual([true, "Bob"]);
  expect([actorKeys.size, actorKeys.find(bob.keyId)]).toEqual([0, undefined]);
  expect(actorKeys.learn(bob.bytes).type).toBe("learnt");
});

test("the limit on a certificate's actors counts the stored ones, and no other certificate's", async () => {
  const many = Array.from({ length: maxActorsPerCertificate - 1 }, (_, i) => {
    const salt = Buffer.alloc(16);
    salt.writeUInt32BE(i);
    return rowOf(makeCredential(clusterId, bob.certificate, salt));
  });
  const renewed = (await fleet.node("Bob")).credential;
  const actorKeys = opened(...many, rowOf(renewed));
  expect(actorKeys.learn(bob.bytes).type).toBe("learnt");
  const further = (of: Credential) =>
    makeCredential(clusterId, of.certificate, Buffer.alloc(16, 9));
  expect(actorKeys.learn(further(bob).bytes)).toMatchObject({
    why: expect.stringContaining("too many"),
  });
  expect(actorKeys.learn(further(renewed).bytes).type).toBe("learnt");
});

test("whichever byte of a credential changes, its owner is the one that OpenSSL reads", () => {
  let readable = 0;
  for (let at = 0; at < alice.bytes.length; at++) {
    expect(nameIn(alice.bytes.subarray(0, at))).toBeNull();
    for (const flipped of [0x01, 0x1f, 0x4d, 0x80]) {
      const bytes = Uint8Array.from(alice.bytes);
      bytes[at] = (bytes[at] as number) ^ flipped;
      const [owner, parsed] = [ownerOf(clusterId, bytes), tryParse(clusterId, bytes)];
      if (parsed === null) continue;
      readable++;
      expect(owner).toEqual({ name: parsed.name, actor: parsed.actor });
    }
  }
  expect(readable).toBeGreaterThan(100);
});

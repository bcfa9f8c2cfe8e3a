/** The client's lock, while voters fail. */
import { expect, test } from "vitest";
import type { PatinaClient } from "../../../../runtime/client/client.ts";
import { simulated, sleep } from "../../../support/whole-cluster.ts";
import { startedGroup } from "./group.ts";

const tryOnce = { ttl: 60, wait: 0 };

test("holders take turns with rising tokens; when the leader hangs, only a holder without another node loses", () =>
  simulated(async () => {
    const { cluster, leader } = await startedGroup();
    const { nodes } = cluster;
    const tokens: number[] = [];
    const takeTurns = async (client: PatinaClient) => {
      for (let i = 0; i < 5; i++) {
        const lock = await client.lock("turns");
        expect(lock.token).toBeGreaterThan(tokens.at(-1) ?? 0);
        tokens.push(lock.token);
        await sleep(10);
        expect(tokens.at(-1)).toBe(lock.token);
        await lock.release();
      }
    };
    await Promise.all([...nodes, ...nodes].map((node) => takeTurns(cluster.client(node))));

    const at = await leader();
    const [hung, other] = [cluster.node(at), cluster.node((at + 1) % 3)];
    const kept = [
      await cluster.client(hung, other).lock("a"),
      await cluster.client(other).lock("b"),
    ];
    const { signal, token } = await cluster.client(hung).lock("c", { ttl: 8 });
    hung.host.agent?.kill("SIGSTOP");
    const next = await cluster.client(other).lock("c");
    expect(String(signal.reason)).toContain("not renewed for 8 s");
    expect(next.token).toBeGreaterThan(token);
    expect(kept.map((lock) => lock.signal.reason as unknown)).toEqual([undefined, undefined]);

    await cluster.stop((at + 2) % 3, "SIGKILL");
    await expect(cluster.client(other).lock("d", tryOnce)).rejects.toThrow(
      /no leader|unknown|did not answer/,
    );
  }));

test.each(["DELETE kv/locks/job", "DELETE kv/locks/?recurse", "PUT kv/locks/job?release=SESSION"])(
  "AG32: a holder that hears nothing has stopped before the next one starts, after %s",
  (request) =>
    simulated(async () => {
      const { cluster, leader } = await startedGroup();
      const at = await leader();
      const [hung, other] = [cluster.node((at + 1) % 3), cluster.node(at)];
      const { signal } = await cluster.client(hung).lock("job", { ttl: 8 });
      hung.host.agent?.kill("SIGSTOP");
      const [{ Session }] = (await other.host.consul("GET", "/v1/kv/locks/job")).json;
      const [method = "", path = ""] = request.replace("SESSION", Session).split(" ");
      expect((await other.host.consul(method, `/v1/${path}`)).json).toBe(true);
      const next = await cluster.client(other).lock("job");
      expect(signal.aborted).toBe(true);
      await next.release();
      await cluster.client(other).lock("job", tryOnce);
    }),
);

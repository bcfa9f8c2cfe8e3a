/** How a node's own versions wait for one another where the cores are taken. */
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { SendBatcher } from "../../../../../runtime/replication/thread/send-batcher.ts";
import { Contention } from "../../../../../runtime/transport/contention.ts";

describe("batching", () => {
  beforeEach(() => {
    vi.useFakeTimers();
  });
  afterEach(() => {
    vi.useRealTimers();
  });

  function busy(): {
    readonly out: number[];
    readonly contention: Contention;
    readonly gathering: SendBatcher<number>;
  } {
    const out: number[] = [];
    const contention = new Contention(
      () => 0,
      () => null,
    );
    const gathering = new SendBatcher<number>(contention, (item) => out.push(item));
    for (let i = 0; i < 40; i++) contention.late(50);
    return { out, contention, gathering };
  }

  test("sends at once on an idle machine", () => {
    const out: number[] = [];
    const gathering = new SendBatcher<number>(
      new Contention(
        () => 0,
        () => null,
      ),
      (item) => out.push(item),
    );
    gathering.put(1);
    gathering.put(2);
    expect(out).toEqual([1, 2]);
  });

  test("holds what arrives during the first item's wait, and releases it in order", () => {
    const { out, gathering } = busy();
    gathering.put(1);
    vi.advanceTimersByTime(30);
    gathering.put(2);
    expect(out).toEqual([]);
    vi.advanceTimersByTime(20);
    expect(out).toEqual([1, 2]);
    gathering.put(3);
    gathering.flush();
    expect(out).toEqual([1, 2, 3]);
    vi.advanceTimersByTime(100);
    expect(out).toEqual([1, 2, 3]);
  });

  test("nothing overtakes what waits, though the machine is calm again", () => {
    const { out, contention, gathering } = busy();
    gathering.put(1);
    for (let i = 0; i < 60; i++) contention.late(0);
    gathering.put(2);
    expect(out).toEqual([]);
    vi.advanceTimersByTime(50);
    expect(out).toEqual([1, 2]);
  });

  test("releases a full batch at once", () => {
    const { out, gathering } = busy();
    for (let i = 0; i < 300; i++) gathering.put(i);
    expect(out).toHaveLength(256);
    vi.advanceTimersByTime(50);
    expect(out).toEqual(Array.from({ length: 300 }, (_, i) => i));
  });
});

import { EventEmitter } from "node:events";
import { expect, onTestFinished, test, vi } from "vitest";
import { watchForStall } from "../../../../../runtime/front/common/stalled-client.ts";

/** Like Node's sockets, it skips an expiry if a write has advanced since the last one. */
class Out extends EventEmitter {
  writableLength = 1_000_000;
  hasAdvanced = true;

  setTimeout(ms: number): void {
    setTimeout(() => {
      if (this.hasAdvanced) this.setTimeout(ms);
      else this.emit("timeout");
      this.hasAdvanced = false;
    }, ms);
  }
}

test("a slow reader stays, and is dropped a minute after it last read, not two", () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const out = new Out();
  const stalled = vi.fn<() => void>();
  watchForStall(out, 60_000, stalled);
  for (let i = 0; i < 5; i++) {
    vi.advanceTimersByTime(50_000);
    out.hasAdvanced = true;
  }
  vi.advanceTimersByTime(59_000);
  expect(stalled).not.toHaveBeenCalled();
  vi.advanceTimersByTime(5_000);
  expect(stalled).toHaveBeenCalledOnce();
});

/** The way into the main thread for the writer process alone. */
import { once } from "node:events";
import { connect, Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { FramePipe } from "../../../../../runtime/base/process/frame-pipe.ts";
import {
  connectPrivateSocket,
  PrivateSocket,
} from "../../../../../runtime/base/process/private-socket.ts";

test("a client that sends the secret, even in pieces, is accepted with its first frame", async () => {
  const heard = Promise.withResolvers<unknown>();
  const door = new PrivateSocket(
    (socket) => new FramePipe(socket, heard.resolve, () => {}),
    (error) => heard.reject(error),
  );
  onTestFinished(() => door.close());
  const socket = connectPrivateSocket(door.key);
  new FramePipe(
    socket,
    () => {},
    () => {},
  ).send({ type: "hello", n: 2n ** 60n });
  expect(await heard.promise).toEqual({ type: "hello", n: 2n ** 60n });
});

test("a client with the wrong secret is disconnected unread", async () => {
  let entered = 0;
  const door = new PrivateSocket(
    () => entered++,
    (error) => {
      throw error;
    },
  );
  onTestFinished(() => door.close());
  for (const secret of [Buffer.alloc(32), Buffer.alloc(5000, 7)]) {
    const socket = connect({ path: door.key.path });
    socket.on("error", () => {});
    socket.write(secret);
    socket.resume();
    await once(socket, "close");
  }
  expect(entered).toBe(0);
});

test("a secret that arrived while this thread was stalled counts, although its time is up", async () => {
  const timeouts = vi.spyOn(Socket.prototype, "setTimeout").mockImplementationOnce(function (
    this: Socket,
    _ms,
    due,
  ) {
    setImmediate(() => due?.());
    return this;
  });
  onTestFinished(() => timeouts.mockRestore());
  const entered = Promise.withResolvers<boolean>();
  const door = new PrivateSocket(() => entered.resolve(true), entered.reject);
  onTestFinished(() => door.close());
  connectPrivateSocket(door.key)
    .on("error", () => {})
    .on("close", () => entered.resolve(false))
    .resume();
  expect(await entered.promise).toBe(true);
});

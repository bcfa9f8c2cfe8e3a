/** The way into the main thread for the writer process alone. */
import { once } from "node:events";
import { connect } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { FramePipe } from "../../../../runtime/process/frame-pipe.ts";
import { connectPrivateSocket, PrivateSocket } from "../../../../runtime/process/private-socket.ts";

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

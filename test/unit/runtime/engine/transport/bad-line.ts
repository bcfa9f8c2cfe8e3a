/** A TCP proxy that damages or ends a connection at a given byte. */
import { connect, createServer, type Socket as TcpSocket } from "node:net";

export interface Course {
  /** After so many bytes towards the node the connection ends so; null: it goes on. */
  readonly end: { readonly afterBytes: number; readonly how: "reset" | "close" | "silence" };
  readonly damage: { readonly atByte: number; readonly mask: number } | null;
}

/** Between two nodes: what the one sends is damaged, or its connection ends, as the test says. */
export async function badLine(
  to: number,
  course: () => Course,
): Promise<{ port: number; close(): void }> {
  const sockets = new Set<TcpSocket>();
  const server = createServer((front) => {
    const { end, damage: harm } = course();
    const back = connect(to, "127.0.0.1");
    let bytes = 0;
    const over = (how: Course["end"]["how"]): void => {
      if (how === "silence") {
        front.pause();
        return;
      }
      if (how === "reset") back.resetAndDestroy();
      else back.end();
      front.destroy();
    };
    for (const socket of [front, back]) {
      sockets.add(socket);
      socket.on("error", () => {});
      socket.on("close", () => {
        front.destroy();
        back.destroy();
      });
    }
    back.on("data", (data) => front.write(data));
    if (end.afterBytes === 0) back.once("connect", () => over(end.how));
    front.on("data", (data: Buffer) => {
      const sent = Buffer.from(data.subarray(0, Math.max(0, end.afterBytes - bytes)));
      const at = harm === null ? -1 : harm.atByte - bytes;
      if (harm !== null && at >= 0 && at < sent.length) sent[at] = (sent[at] as number) ^ harm.mask;
      bytes += data.length;
      if (sent.length > 0) back.write(sent);
      if (bytes >= end.afterBytes) setImmediate(() => over(end.how));
    });
  });
  await new Promise<void>((resolve) => {
    server.listen(0, "127.0.0.1", resolve);
  });
  return {
    port: (server.address() as { port: number }).port,
    close() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

/** The DNS front end: serves the catalog's zone over UDP, and over TCP with a length before each message (RFC 7766). */
import type { Socket } from "node:net";
import { assert } from "../../../core/base/assert.ts";
import { defaultTimeouts } from "../common/client-timeouts.ts";
import { ClientWatch } from "../common/client-watch.ts";
import type { FrontContext, FrontEnd } from "../common/front-end.ts";
import type { Listener } from "../common/listener.ts";
import { TcpListener } from "../common/tcp-listener.ts";
import { listenOnBoth, UdpListener } from "../common/udp-listener.ts";
import { TimeSlice } from "../../base/process/time-slice.ts";
import { isTruncated } from "./packets.ts";
import { Zone } from "./zone.ts";

const maxConnections = 1024;
const timeouts = { ...defaultTimeouts, firstByteMs: 10_000, keepAliveMs: 30_000 };

/** Null if the message gets no reply. */
type Answer = Buffer | null | Promise<Buffer | null>;

/** @throws ListenError */
export async function startDns(
  listener: Listener,
  { catalog, service, metrics, log }: FrontContext,
): Promise<FrontEnd> {
  assert(catalog !== null, "DNS runs only with the catalog");
  const zone = new Zone(catalog, () => service.node.unready === null);
  const counts = { dns_queries_total: 0, dns_truncated_total: 0 };
  metrics.watchCounts(() => counts);
  const counted = (answer: Buffer | null): Buffer | null => {
    if (answer !== null && isTruncated(answer)) counts.dns_truncated_total++;
    return answer;
  };
  const failed = (error: unknown): null => {
    log.error({ why: (error as Error).stack }, "could not answer a DNS query");
    return null;
  };
  const reply = (message: Buffer, isTcp: boolean): Answer => {
    counts.dns_queries_total++;
    try {
      const answer = zone.reply(message, isTcp);
      return answer instanceof Promise ? answer.then(counted, failed) : counted(answer);
    } catch (error) {
      return failed(error);
    }
  };
  const udp = new UdpListener((message, _from, send) => {
    const answer = reply(message, false);
    if (answer instanceof Promise) void answer.then((late) => late !== null && send(late));
    else if (answer !== null) send(answer);
  });
  const accept = (socket: Socket): void => {
    // An error here is the connection's, such as a reset.
    serve(socket, (message) => reply(message, true)).catch(() => socket.destroy());
  };
  const tcp = new TcpListener({ maxConnections, accept, allowHalfOpen: true });
  try {
    await listenOnBoth(listener, tcp, udp);
  } catch (error) {
    zone.close();
    throw error;
  }
  return {
    addresses: tcp.addresses,
    reloadTls: () => {},
    short: (shortage) => {
      if (shortage !== "none") catalog.state.shed();
    },
    close: async (graceMs) => {
      await Promise.all([udp.close(), tcp.close(graceMs, () => false)]);
      zone.close();
    },
  };
}

/** Reads the next query only when the last reply is sent, so a client that does not read holds one reply at most. */
async function serve(socket: Socket, reply: (message: Buffer) => Answer): Promise<void> {
  const watch = new ClientWatch(socket, timeouts);
  let rest = Buffer.alloc(0);
  for await (const chunk of socket.iterator({ destroyOnReturn: false })) {
    rest = Buffer.concat([rest, chunk]);
    const slice = new TimeSlice();
    while (rest.length >= 2 && rest.length >= 2 + rest.readUInt16BE(0)) {
      const end = 2 + rest.readUInt16BE(0);
      const answer = await reply(rest.subarray(2, end));
      if (answer === null || socket.destroyed) return void socket.destroy();
      rest = rest.subarray(end);
      watch.begin();
      const framed = Buffer.concat([
        Buffer.from([answer.length >> 8, answer.length & 0xff]),
        answer,
      ]);
      await new Promise((sent) => socket.write(framed, sent));
      watch.end();
      if (slice.isOver) await slice.next();
    }
  }
  socket.end();
}

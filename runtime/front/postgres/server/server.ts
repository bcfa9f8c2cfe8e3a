/** A listener for PostgreSQL clients: one entry of `api.pg`. */
import type { Socket } from "node:net";
import type { PgConfig } from "../../../engine/config/node-config.ts";
import type { FrontEnd } from "../../common/front-end.ts";
import type { Listener } from "../../common/listener.ts";
import { readPem, ServerTls } from "../../common/server-tls.ts";
import { connectionLimit, TcpListener } from "../../common/tcp-listener.ts";
import { PgError } from "../errors.ts";
import type { Session } from "../session/session.ts";
import { Outbox } from "../wire/outbox.ts";
import { type PostgresContext, Shared } from "./shared.ts";
import { Startup } from "./startup.ts";

/** @throws ListenError */
export async function startPostgres(
  listener: Listener,
  config: PgConfig,
  context: PostgresContext,
): Promise<FrontEnd> {
  const tls = listener.tls === null ? null : new ServerTls(readPem(listener.tls));
  const shared = await Shared.join(context);
  const sessions = new Set<Session>();
  let isClosing = false;
  const serve = async (socket: Socket): Promise<void> => {
    const session = await new Startup(socket, config, tls, shared).run();
    if (session === null) return;
    sessions.add(session);
    if (isClosing) session.shutDown();
    await session.run();
    sessions.delete(session);
  };
  const refusal = new Outbox();
  refusal.report("FATAL", new PgError("53300", "too many connections: raise api.max_streams"));
  const tcp = new TcpListener({
    maxConnections: connectionLimit(context.config.api.maxStreams),
    tooMany: refusal.take(),
    accept: (socket) => void serve(socket),
  });
  await tcp.listen(listener).catch((error: unknown) => {
    shared.leave();
    throw error;
  });
  return {
    addresses: tcp.addresses,
    reloadTls: (pem) => tls?.reload(pem),
    short: (shortage) => {
      shared.budget.isShort = shortage === "requests";
      if (shortage !== "none") shared.offload.process.stopIfIdle();
    },
    close: async (graceMs) => {
      isClosing = true;
      for (const session of sessions) session.shutDown();
      await tcp.close(graceMs, () => sessions.size > 0);
      shared.leave();
    },
  };
}

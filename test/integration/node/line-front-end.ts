/** A small front end on the shared floor. A request is a line `TOKEN SQL`, `STARTTLS` or `HOLD`; an answer is a line of JSON. */
import type { Socket } from "node:net";
import { type WatchTimeouts, ClientWatch } from "../../../runtime/front/common/client-watch.ts";
import type { FrontEnd } from "../../../runtime/front/common/front-end.ts";
import type { Listener } from "../../../runtime/front/common/listener.ts";
import { readPem, ServerTls } from "../../../runtime/front/common/server-tls.ts";
import { TcpListener } from "../../../runtime/front/common/tcp-listener.ts";
import { type ClientService, usualMs } from "../../../runtime/engine/service/client-service.ts";
import type { ServiceError } from "../../../runtime/engine/service/node-service.ts";

export interface LineOptions extends WatchTimeouts {
  readonly maxConnections: number;
}

export async function startLines(
  listener: Listener,
  service: ClientService,
  options: LineOptions,
): Promise<FrontEnd> {
  const tls = listener.tls && new ServerTls(readPem(listener.tls));
  const held = new Set<Socket>();
  let running = 0;
  const serve = (socket: Socket): void => {
    const watch = new ClientWatch(socket, options);
    const answer = async (line: string): Promise<void> => {
      watch.begin();
      if (line === "STARTTLS" && tls !== null) {
        watch.stop();
        socket.removeAllListeners("data").write('"go on"\n');
        const secured = await tls.secure(socket, options.firstByteMs);
        if (secured !== null) serve(secured);
      } else if (line === "HOLD") {
        service.streams.enter();
        held.add(socket.once("close", () => held.delete(socket) && service.streams.leave()));
        socket.write('"held"\n');
      } else {
        running++;
        const result = await run(service, line).finally(() => running--);
        socket.write(`${JSON.stringify(result)}\n`);
        watch.end();
      }
    };
    let rest = "";
    socket.on("data", (chunk) => {
      const lines = `${rest}${String(chunk)}`.split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) {
        answer(line).catch(({ code }: ServiceError) => {
          socket.write(`"${code}"\n`);
          watch.end();
        });
      }
    });
  };
  const { maxConnections } = options;
  const tcp = new TcpListener({ maxConnections, accept: serve, tooMany: '"too many clients"\n' });
  await tcp.listen(listener);
  return {
    addresses: tcp.addresses,
    reloadTls: (pem) => tls?.reload(pem),
    short: () => {},
    close: (graceMs) => {
      for (const socket of held) socket.end('"shutting_down"\n');
      return tcp.close(graceMs, () => running > 0);
    },
  };
}

async function run(service: ClientService, line: string): Promise<unknown> {
  const [token = "", ...words] = line.split(" ");
  const caller = { principal: service.tokens.authenticate(token), token };
  if (caller.principal === null) return "who are you?";
  const statement = { sql: words.join(" "), parameters: [] };
  if (/^select/i.test(statement.sql)) {
    const abandoned = (): AbortSignal => new AbortController().signal;
    const timeoutMs = usualMs.query;
    const answer = await service.query(caller, { statement, timeoutMs, version: null, abandoned });
    if (answer.type === "whole") return answer.rows;
    try {
      return (await Array.fromAsync(answer.batches)).flat();
    } finally {
      answer.close();
    }
  }
  const done = await service.transact(caller, {
    statements: [statement],
    timeoutMs: usualMs.transaction,
    idempotencyKey: null,
    mustChange: false,
    wait: null,
    observer: null,
  });
  if (done.type === "failed") throw done.error;
  return done.results.map(({ rowsAffected }) => rowsAffected);
}

/**
 * The admin socket: a Unix socket through which tools written for Corrosion (another replicated SQLite) list members, and
 * operators trigger a reload. Anyone who can open it has full rights, so only the node's own user can.
 */
import { once } from "node:events";
import { chmodSync, lstatSync, rmSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { dirname } from "node:path";
import { ConfigError } from "../../engine/config/config-error.ts";
import { turn } from "../../base/process/time-slice.ts";
import type { ClientService } from "../../engine/service/client-service.ts";
import { ServiceError } from "../../engine/service/node-service.ts";
import { answer, CommandError, type Reply } from "./commands.ts";
import { FrameError, frameOf, framesIn } from "./frames.ts";
import { closedFolderMode, ownerOnly } from "../../engine/store/file/private-files.ts";
import { makeFolder } from "../../engine/store/file/sync.ts";

const maxConnections = 256;
/** The length limit of a Unix socket path (unix(7)); it is four bytes less on macOS. */
const longestPath = process.platform === "linux" ? 107 : 103;

export interface AdminSocket {
  close(): void;
}

/** @throws ConfigError if it cannot listen on the path. */
export async function startAdminSocket(service: ClientService, path: string): Promise<AdminSocket> {
  const sockets = new Set<Socket>();
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    sockets.add(socket);
    socket.on("close", () => sockets.delete(socket));
    // An error closes the socket, and needs no other handling.
    socket.on("error", () => {});
    void serve(service, socket);
  });
  server.maxConnections = maxConnections;
  if (Buffer.byteLength(path) > longestPath) {
    throw new ConfigError(
      `admin.path: ${path} is too long for a Unix socket (the limit is ${longestPath} bytes)`,
    );
  }
  try {
    makeFolder(dirname(path), closedFolderMode);
    await removeLeftover(path);
    // Use the umask, because the file exists before chmod could restrict it.
    const mask = process.umask(0o777 & ~ownerOnly);
    try {
      server.listen(path);
    } finally {
      process.umask(mask);
    }
    await once(server, "listening");
    // Later errors, such as too many open files, affect only one connection.
    server.on("error", () => {});
    chmodSync(path, ownerOnly);
  } catch (error) {
    server.close();
    if (error instanceof ConfigError) throw error;
    const { code = "", message } = error as NodeJS.ErrnoException;
    throw new ConfigError(`admin.path: cannot listen on ${path}: ${code === "" ? message : code}`);
  }
  return {
    close() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

/** Removes the socket file that a killed node left behind. */
async function removeLeftover(path: string): Promise<void> {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return;
  if (!found.isSocket()) {
    throw new ConfigError(`admin.path: ${path} exists and is not a socket; choose another path`);
  }
  const isServed = await new Promise<boolean>((resolve) => {
    const visitor = connect(path, () => resolve(true));
    visitor.on("error", () => resolve(false));
    visitor.on("connect", () => visitor.destroy());
  });
  if (isServed) {
    throw new ConfigError(`admin.path: another process listens on ${path}; choose another path`);
  }
  rmSync(path);
}

/** Answers commands one at a time, until the client stops sending. */
async function serve(service: ClientService, socket: Socket): Promise<void> {
  const send = async (value: unknown): Promise<void> => {
    await new Promise((sent) => socket.write(frameOf(value), sent));
  };
  try {
    // Keep the socket open after a bad frame, so that the error can still be sent.
    const pieces = socket.iterator({ destroyOnReturn: false });
    for await (const text of framesIn(pieces)) {
      await turn();
      if (socket.destroyed) return;
      try {
        for (const reply of await answer(service, text)) await send(shown(reply));
        await send("Success");
      } catch (error) {
        await send({ Error: { msg: messageOf(error) } });
      }
    }
    socket.end();
  } catch (error) {
    if (error instanceof FrameError) socket.end(frameOf({ Error: { msg: error.message } }));
    else socket.destroy();
  }
}

function shown(reply: Reply): object {
  if ("json" in reply) return { Json: reply.json };
  return { Log: { level: "info", msg: reply.log, ts: timeParts(new Date()) } };
}

function messageOf(error: unknown): string {
  if (error instanceof CommandError) return error.message;
  if (!(error instanceof ServiceError)) return "internal error; see the node's log for details";
  return error.hint === null ? error.message : `${error.message}; ${error.hint}`;
}

const dayMs = 86_400_000;

/**
 * A time as the clients' library parses it: year, day of year, hour, minute, second, nanosecond, and the UTC offset in
 * three parts.
 */
function timeParts(now: Date): readonly number[] {
  const year = now.getUTCFullYear();
  const day = Math.floor((now.getTime() - Date.UTC(year, 0, 0)) / dayMs);
  const nanoseconds = now.getUTCMilliseconds() * 1_000_000;
  return [
    year,
    day,
    now.getUTCHours(),
    now.getUTCMinutes(),
    now.getUTCSeconds(),
    nanoseconds,
    0,
    0,
    0,
  ];
}

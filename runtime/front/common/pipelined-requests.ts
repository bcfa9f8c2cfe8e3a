/**
 * Bounds the memory of pipelined HTTP/1.1 requests. Node.js hands over all of a connection's requests at once, and keeps their
 * answers until the client reads them. Here a request waits until the answer before it is sent, so a connection holds one answer
 * at most.
 */
import type { RequestListener, Server } from "node:http";
import type { Socket } from "node:net";
import { TaskQueue } from "../../base/process/time-slice.ts";
import { Backlogs } from "./client-memory.ts";

/** The memory of a waiting request, apart from its text. */
const requestBytes = 2048;
/** Reading from a connection pauses while its waiting requests take this much memory. One read may still bring thousands. */
const aheadBytes = 64 * 1024;
/** The memory limit for the waiting requests of all connections together. */
const maxBytes = 24 * 1024 * 1024;

/** After this many pipelined requests in one turn of the event loop, the other connections are read in later turns. */
const maxPerTurn = 4096;
const resumedPerTurn = 8;

/** Node.js takes the parser away from a connection that is closed or upgraded. */
const isHttp = (socket: Socket): boolean => "parser" in socket && socket.parser !== null;

/**
 * Node.js parses what all connections have sent in one turn, and only pausing them beforehand prevents that.
 * @returns a function to call for each pipelined request
 */
function paceReading(server: Server): () => void {
  const sockets = new Set<Socket>();
  const resuming = new TaskQueue({ onePerTurn: true });
  let parsed = 0;
  function discard(this: Socket): void {
    sockets.delete(this);
  }
  server.on("connection", (socket: Socket) => sockets.add(socket.on("close", discard)));
  return () => {
    if (parsed++ === 0) setImmediate(() => (parsed = 0));
    if (parsed !== maxPerTurn) return;
    const reading = [...sockets].filter((socket) => isHttp(socket) && !socket.isPaused());
    for (const socket of reading) socket.pause();
    while (reading.length > 0) {
      const some = reading.splice(-resumedPerTurn);
      resuming.defer(() => some.filter(isHttp).forEach((socket) => socket.resume()));
    }
  };
}

export function oneAtATime(server: Server, handler: RequestListener): RequestListener {
  const noteRequest = paceReading(server);
  const tasks = new TaskQueue();
  const backlogs = new Backlogs(maxBytes);
  const queues = new WeakMap<Socket, { bytes: number; read: number }>();
  const newQueue = (socket: Socket) => {
    const queue = { bytes: 0, read: socket.bytesRead };
    queues.set(socket, queue);
    // The parser resumes the socket after each request.
    socket.on("resume", () => queue.bytes > aheadBytes && socket.pause());
    socket.once("close", () => backlogs.set(socket, 0));
    return queue;
  };
  return (request, response) => {
    if (response.socket !== null) return handler(request, response);
    noteRequest();
    const { socket } = request;
    if (socket.destroyed) return;
    const queue = queues.get(socket) ?? newQueue(socket);
    const count = (bytes: number): void =>
      backlogs.set(socket, (queue.bytes += bytes), () => socket.destroy());
    const bytes = requestBytes + Math.min(aheadBytes, socket.bytesRead - queue.read);
    queue.read = socket.bytesRead;
    count(bytes);
    if (queue.bytes > aheadBytes) socket.pause();
    response.once("socket", () =>
      tasks.defer(() => {
        if (socket.destroyed) return;
        const wasPaused = queue.bytes > aheadBytes;
        count(-bytes);
        if (wasPaused && queue.bytes <= aheadBytes) socket.resume();
        handler(request, response);
      }),
    );
  };
}

/**
 * Detaches a connection from Node's HTTP/1.1 server once the headers of an endless response are sent. This saves about
 * 10 KB per connection: the parser, the request and the response.
 */
import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";

/** @returns null if the socket cannot be detached. */
export function detachSocket(response: ServerResponse): Socket | null {
  const { socket, req } = response;
  // The server would close the connection if the request were not fully read. A TLS socket would close itself.
  if (socket === null || socket instanceof TLSSocket || !req.complete || !req.readableEnded) {
    return null;
  }
  response.detachSocket(socket);
  // This event makes the server release everything it holds for the socket.
  socket.emit("close", false);
  socket.removeAllListeners();
  socket.on("error", leave);
  socket.on("end", leave);
  // Discard further input, but still notice when the client closes.
  socket.resume();
  return socket;
}

function leave(this: Socket): void {
  this.destroy();
}

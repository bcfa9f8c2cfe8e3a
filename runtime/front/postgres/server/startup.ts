/** Handles a new PostgreSQL connection until its session begins: TLS, cancel requests, the startup packet and the password. */
import type { Socket } from "node:net";
import { isLoopback } from "../../../engine/config/listen-guard.ts";
import type { PgConfig } from "../../../engine/config/node-config.ts";
import { defaultTimeouts } from "../../common/client-timeouts.ts";
import type { ServerTls } from "../../common/server-tls.ts";
import { watchForStall } from "../../common/stalled-client.ts";
import { PgError } from "../errors.ts";
import { Session } from "../session/session.ts";
import { Connection } from "../wire/connection.ts";
import { type Message, violation } from "../wire/inbox.ts";
import { authenticate, maxStartupBytes } from "./passwords.ts";
import type { Shared } from "./shared.ts";

/** What a startup packet has in place of a protocol version. */
const requests = { cancel: 80_877_102, tls: 80_877_103, gss: 80_877_104 };
const { firstByteMs, stalledMs } = defaultTimeouts;

export class Startup {
  readonly #socket: Socket;
  readonly #config: PgConfig;
  readonly #tls: ServerTls | null;
  readonly #shared: Shared;
  #connection: Connection;
  /** Null until the client has named one. */
  #user: string | null = null;

  constructor(socket: Socket, config: PgConfig, tls: ServerTls | null, shared: Shared) {
    this.#socket = socket;
    this.#config = config;
    this.#tls = tls;
    this.#shared = shared;
    this.#connection = new Connection(socket, shared);
  }

  /** @returns null if the connection was closed instead. */
  async run(): Promise<Session | null> {
    const timer = setTimeout(() => this.#socket.destroy(), firstByteMs).unref();
    const address = this.#socket.remoteAddress ?? "";
    try {
      const packet = await this.#negotiate();
      if (packet !== null) return await this.#admit(packet.version, packet.message);
      this.#connection.close();
    } catch (error) {
      const why = this.#shared.errorOf(error);
      // psql disconnects to ask its user for the password.
      if (this.#user !== null && why.code !== "08006" && why.code !== "57P03")
        this.#shared.loginFailed(address, this.#user, why);
      this.#connection.close(why);
    } finally {
      clearTimeout(timer);
    }
    return null;
  }

  async #negotiate(): Promise<{ version: number; message: Message } | null> {
    const asked = new Set<number>();
    for (;;) {
      const message = await this.#connection.next(null, maxStartupBytes);
      if (message === null) return null;
      const version = message.int32();
      if (version === requests.cancel) {
        this.#shared.sessions.get(message.int32())?.cancel(message.int32());
        return null;
      }
      if ((version !== requests.tls && version !== requests.gss) || asked.has(version))
        return { version, message };
      asked.add(version);
      if (version === requests.gss || this.#tls === null) this.#connection.out.raw("N");
      else if (!(await this.#secure(this.#tls))) return null;
    }
  }

  async #secure(tls: ServerTls): Promise<boolean> {
    if (this.#connection.unread > 0) throw violation("received unencrypted data after SSL request");
    this.#connection.detach();
    this.#socket.write("S");
    const secured = await tls.secure(this.#socket, firstByteMs, ["postgresql"]);
    if (secured !== null) this.#connection = new Connection(secured, this.#shared);
    return secured !== null;
  }

  async #admit(version: number, packet: Message): Promise<Session> {
    const [connection, shared] = [this.#connection, this.#shared];
    const [major, minor] = [version >>> 16, version & 0xffff];
    if (major !== 3) {
      const why = `unsupported frontend protocol ${major}.${minor}: server supports 3.0`;
      throw new PgError("0A000", why);
    }
    const parameters = new Map<string, string>();
    const extensions: string[] = [];
    for (let name = packet.string(); name !== ""; name = packet.string()) {
      const value = packet.string();
      if (name.startsWith("_pq_.")) extensions.push(name);
      else parameters.set(name, value);
    }
    packet.end();
    if (minor > 0 || extensions.length > 0) connection.out.negotiateVersion(extensions);
    const user = (this.#user = parameters.get("user") ?? "");
    if (user === "") throw new PgError("28000", "no user name specified in startup packet");
    const address = this.#socket.remoteAddress ?? "";
    const isEncrypted = connection.socket !== this.#socket;
    const isPrivate = isEncrypted || isLoopback(address);
    const { tls } = this.#config;
    if (tls !== null && !(tls.clientCaFile === undefined ? isPrivate : isEncrypted))
      throw new PgError("28000", "this listener requires TLS", { hint: "Set sslmode=require." });
    // A node that cannot serve reads yet answers as PostgreSQL does while it starts. libpq then tries its next host.
    await shared.service.whenReadable().catch(({ message }: Error) => {
      throw new PgError("57P03", message, { hint: "Use another node, or try again later." });
    });
    const login = { user, address, isPrivate };
    const caller = await authenticate(connection, login, shared.service.tokens, shared.logins);
    connection.out.authentication(0);
    const socket = connection.socket as Socket;
    watchForStall(socket, stalledMs, () => socket.destroy());
    return new Session(connection, caller, parameters, this.#config, shared);
  }
}

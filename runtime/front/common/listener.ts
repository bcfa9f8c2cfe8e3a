/** Where a front end listens and whom it admits, and the rule that nothing is open to the network by accident. */
import { hostOf, isLoopback } from "../../engine/config/listen-guard.ts";
import type { ApiConfig } from "../../engine/config/node-config.ts";

export interface Listener {
  /** The front end's name in messages, such as "the API". */
  readonly name: string;
  /** The setting that holds the addresses, such as "api.addr". */
  readonly setting: string;
  /** One or more listen addresses, as "host:port". */
  readonly addresses: readonly string[];
  readonly protocols: readonly ("tcp" | "udp")[];
  readonly access: ListenerAccess;
  readonly tls: ListenerTls | null;
}

export type ListenerAccess =
  /** Clients authenticate with the node's tokens. `tlsSetting`: the section that turns on TLS, if not "api.tls". */
  | { readonly by: "tokens"; readonly tlsSetting?: string }
  /** The protocol has no credentials. Loopback and these networks ("10.0.0.0/8") are admitted. */
  | { readonly by: "networks"; readonly networks: readonly string[]; readonly setting: string }
  /** Serves no rows and accepts no commands, so anyone may connect. */
  | { readonly by: "anyone" };

export interface ListenerTls {
  /** The section that names the files, such as "api.tls". */
  readonly setting: string;
  readonly certFile: string;
  readonly keyFile: string;
  /** If set, `ServerTls` admits only clients with a certificate of this authority. */
  readonly clientCaFile?: string;
}

/** A front end cannot listen as configured. The message is one line that says what to change. */
export class ListenError extends Error {
  override name = "ListenError";
  /** `address` means that the system refused to bind the address. The other codes are configuration errors. */
  readonly code: "address" | "exposed" | "certificate";

  constructor(code: ListenError["code"], message: string) {
    super(message);
    this.code = code;
  }
}

const bindReasons: Readonly<Record<string, string>> = {
  EADDRINUSE: "the port is in use; stop the process that uses it, or choose another port",
  EADDRNOTAVAIL: "this machine has no such address",
  EACCES:
    "permission denied; choose a port above 1023, or give the program the capability CAP_NET_BIND_SERVICE",
  ENOTFOUND: "no such host",
};

/** @param error the error from binding a socket. */
export function bindReason(error: unknown): string {
  const { code = "", message } = error as NodeJS.ErrnoException;
  return bindReasons[code] ?? message;
}

export function bindError({ name }: Listener, address: string, error: unknown): ListenError {
  return new ListenError("address", `${name} cannot listen on ${address}: ${bindReason(error)}`);
}

export function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(":") + 1));
}

/** Why the listener must not start, and what to do; null if it may. */
export function whyExposed(
  listener: Listener,
  api: Pick<ApiConfig, "tokens" | "open" | "plaintext">,
): string | null {
  const { name, access } = listener;
  const exposed = beyondLoopback(listener);
  if (exposed === undefined || access.by === "anyone") return null;
  if (access.by === "networks") {
    if (access.networks.length > 0) return null;
    return `${name} has no authentication and would listen on ${exposed}: list the networks of its clients in ${access.setting}, or listen on 127.0.0.1`;
  }
  if (api.tokens.length > 0) return whyUnencrypted(listener, api);
  if (api.open) return null;
  return `${name} would be open to everybody who reaches ${exposed}: create a token (patina token create NAME), listen on 127.0.0.1, or set open = true under [api]`;
}

/** Why the listener must not take tokens, and what to do; null if it may. */
export function whyUnencrypted(
  listener: Listener,
  { plaintext }: Pick<ApiConfig, "plaintext">,
): string | null {
  const { name, access, tls } = listener;
  const exposed = beyondLoopback(listener);
  if (exposed === undefined || access.by !== "tokens" || tls !== null) return null;
  if (plaintext === "force") return null;
  return `${name} would take tokens without encryption on ${exposed}: set cert_file and key_file under [${access.tlsSetting ?? "api.tls"}], listen on 127.0.0.1, or, in a network that you trust, set plaintext = "force" under [api]`;
}

function beyondLoopback({ addresses }: Listener): string | undefined {
  return addresses.find((address) => !isLoopback(hostOf(address)));
}

/**
 * Whether the node may serve clients without a token while it has none. False if any listener that relies on tokens is
 * reachable from the network: a reload that removes the last token then locks the node instead of opening it.
 */
export function mayBeOpen(listeners: readonly Listener[], open: boolean): boolean {
  return listeners.every(
    (listener) =>
      listener.access.by !== "tokens" || whyExposed(listener, { tokens: [], open }) === null,
  );
}

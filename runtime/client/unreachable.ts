/** Turns the network errors of Node.js, Deno, Bun and browsers into readable messages. */
import { PatinaError } from "./patina-error.ts";

const reasons: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  ConnectionRefused: "connection refused",
  ECONNRESET: "connection reset",
  ENOTFOUND: "no such host",
  EAI_AGAIN: "could not resolve the host name",
  EHOSTUNREACH: "no route to host",
  ENETUNREACH: "no route to host",
  ETIMEDOUT: "connection timed out",
};

/** Codes that mean no connection was made, so nothing was sent. */
const neverSent = /^(?:ECONNREFUSED|ConnectionRefused|ENOTFOUND|EAI_AGAIN|E(?:HOST|NET)UNREACH)$/;

/** Codes that mean the node's certificate is not trusted. */
const untrusted =
  /^(?:DEPTH_ZERO_SELF_SIGNED_CERT|SELF_SIGNED_CERT_IN_CHAIN|UNABLE_TO_|CERT_|ERR_TLS_CERT_)/;
/** Codes that mean the response was not TLS, or not HTTP. */
const otherScheme = /^(?:HPE_|EPROTO|ERR_SSL_)/;

/** The error to throw for a failed request: the signal's reason if it was aborted, otherwise a PatinaError. */
export function toRequestError(url: URL, error: unknown, signal: AbortSignal | undefined): unknown {
  return signal?.aborted === true ? signal.reason : unreachable(url.origin, error as Error);
}

function unreachable(url: string, error: Error): PatinaError {
  const code = codeOf(error);
  if (untrusted.test(code)) {
    const why = messageOf(error).replace(/; if the root CA.*$/, "");
    const hint = "specify the CA of the API's certificate with --api-ca FILE or PATINA_API_CA";
    return new PatinaError("unreachable", `${url}: its certificate is not trusted: ${why}`, 0, {
      hint,
    });
  }
  const [scheme, other] = url.startsWith("https:") ? ["https", "http"] : ["http", "https"];
  const [why, hint] = otherScheme.test(code)
    ? [`the server does not use ${scheme}://`, `try ${other}://`]
    : [
        reasons[code] ?? messageOf(error),
        "is the node running, and is this the address of its API?",
      ];
  const mayHaveRun = !neverSent.test(code);
  return new PatinaError("unreachable", `${url} cannot be reached: ${why}`, 0, {
    hint,
    mayHaveRun,
  });
}

/** The `fetch` of Node.js puts the code in `cause`, Deno's only in the message, and browsers give none. */
function codeOf(error: Error): string {
  const { code, cause } = error as { code?: unknown; cause?: { code?: unknown } };
  if (typeof code === "string") return code;
  if (typeof cause?.code === "string") return cause.code;
  if (/connection refused/i.test(error.message)) return "ECONNREFUSED";
  return /dns error|failed to lookup/i.test(error.message) ? "ENOTFOUND" : "";
}

function messageOf(error: Error): string {
  const { cause } = error;
  return cause instanceof Error && cause.message !== "" ? cause.message : error.message;
}

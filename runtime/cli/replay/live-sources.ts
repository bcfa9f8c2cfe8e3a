/** Parses the addresses of the nodes whose live traces `patina record` or `patina replay --live` follows. */
import { trustHostAuthorities } from "../../base/host-authorities.ts";
import type { LiveSources } from "./live-proxy.ts";
import { usageError } from "../common/exit-codes.ts";

/**
 * @param list comma-separated addresses of nodes, or of their live traces.
 * @throws CliError (exit 2) that begins with `what`.
 */
export function liveSources(what: string, list: string, token: string | undefined): LiveSources {
  const urls = list.split(",").map((text) => {
    const address = text.trim();
    const url = URL.parse(address.includes("://") ? address : `http://${address}`);
    if (url === null || !/^https?:$/.test(url.protocol) || url.username !== "")
      throw usageError(
        `${what} ${address}: invalid address; expected host:port, such as 127.0.0.1:8080`,
      );
    // A path that names neither a trace nor a file is the prefix under which a reverse proxy serves the node.
    if (!/(?:trace|\.)[^/]*$/.test(url.pathname))
      url.pathname = url.pathname.replace(/\/?$/, "/v1/trace");
    if (url.protocol === "https:") trustHostAuthorities();
    return url.href;
  });
  // Following a node twice would record every event twice.
  return { urls: [...new Set(urls)], token: token ?? process.env["PATINA_TOKEN"] ?? null };
}

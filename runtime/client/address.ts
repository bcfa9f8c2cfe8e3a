/** Turns the node addresses given to the client into URLs. An address may include a path, if a proxy serves the node under one. */
import { PatinaError } from "./patina-error.ts";

/** @returns a URL whose path ends in a slash. @throws PatinaError */
export function baseUrlOf(given: string): URL {
  const address = given.trim();
  const place = /^:?\d{1,5}$/.test(address) ? `127.0.0.1:${address.replace(":", "")}` : address;
  const url = place.startsWith("/")
    ? URL.parse(place, (globalThis as { location?: { href: string } }).location?.href)
    : URL.parse(/^[a-z][a-z\d+.-]*:\/\//i.test(place) ? place : `http://${place}`);
  // URL parses the host 8081 as 0.0.31.145, which is never intended.
  const isNumber = /^\d+(?:\.\d+){3}$/.test(url?.hostname ?? "") && !place.startsWith("/");
  if (
    url === null ||
    !/^https?:$/.test(url.protocol) ||
    (isNumber && !place.includes(url.hostname))
  ) {
    throw new PatinaError(
      "bad_parameter",
      `invalid address: ${address}; expected host:port, such as 127.0.0.1:8080`,
      0,
    );
  }
  if (url.search !== "" || url.hash !== "") {
    const why = `the address ${nameOf(url)} must not have a query string or a fragment`;
    throw new PatinaError("bad_parameter", why, 0);
  }
  url.pathname = url.pathname.replace(/\/*$/, "/");
  return url;
}

/** @param path an API path, with its query string. */
export function urlOf(node: URL, path: string): URL {
  return new URL(`.${path}`, node);
}

/** The address without credentials, for messages. */
export function nameOf(node: URL): string {
  return `${node.origin}${node.pathname.replace(/\/$/, "")}`;
}

/** Pages link to files of the repository, so that they work on GitHub. These functions find them on the site. */
import { posix } from "node:path";

/** Matches the address in a tag such as `<a>` or `<img>`. */
export const linkAttribute = /(?<=<\w[^<>]*\s(?:href|src)=")[^"]+/g;

/** The manual is at the top of the site, and a folder's README is its index. All else keeps its path. */
export function sitePath(path: string): string {
  return path.replace(/\/README\.md$/, "/index.md").replace(/^docs\//, "");
}

/** @returns the path from the repository's root, and the anchor with its `#`; null unless the link is a relative path. */
export function targetOf(page: string, link: string): { path: string; hash: string } | null {
  if (/^([a-z]+:|[/#])/i.test(link)) return null;
  const [file = ""] = link.split("#");
  const path = posix.join(posix.dirname(page), decodeURI(file)).replace(/\/$/, "");
  return { path, hash: link.slice(file.length) };
}

export function addressOf(
  addresses: Readonly<Record<string, string>>,
  page: string,
  link: string,
): string {
  const target = targetOf(page, link);
  if (target === null) return link;
  const address = addresses[target.path];
  if (address === undefined) throw new Error(`${page} links to ${link}, which is not on the site`);
  return encodeURI(address) + target.hash;
}

/** Parses and builds the console's addresses, `#/PAGE/NAME?FIELDS`. They are in the URL fragment, so no server sees them. */

export interface Route {
  readonly page: string;
  /** The table or service; null if none is chosen. */
  readonly name: string | null;
  readonly fields: URLSearchParams;
}

export function currentRoute(): Route {
  const [, page = "", name, fields = ""] =
    /^#\/(\w*)(?:\/([^?]+))?(?:\?(.*))?/s.exec(location.hash) ?? [];
  const decoded = name === undefined ? null : new URLSearchParams(`n=${name}`).get("n");
  return { page, name: decoded, fields: new URLSearchParams(fields) };
}

export function linkTo(page: string, name?: string, fields?: URLSearchParams): string {
  const query = fields === undefined || fields.size === 0 ? "" : `?${fields}`;
  return `#/${page}${name === undefined ? "" : `/${encodeURIComponent(name)}`}${query}`;
}

/** A page of the console. */
export interface Page {
  readonly root: HTMLElement;
  /** Called while the page is shown, whenever the address or what is known about the node changes. */
  update(route: Route): void;
  /** Called when the page is hidden. It ends its live queries, and keeps what the user has typed. */
  leave(): void;
}

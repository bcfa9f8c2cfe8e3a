/** Display names of nodes, without the domain that all of them share. */
export function shortNames(names: readonly string[]): string[] {
  const [first = ""] = names;
  let domain = "";
  for (let dot = first.indexOf("."); dot > 0; dot = first.indexOf(".", dot + 1)) {
    const ending = first.slice(dot);
    if (names.every((name) => name.endsWith(ending) && name.length > ending.length)) {
      domain = ending;
      break;
    }
  }
  // A common suffix of IP addresses is a coincidence, not a domain.
  if (names.length < 2 || domain === "" || /^[.\d:]+$/.test(domain)) return [...names];
  return names.map((name) => name.slice(0, -domain.length));
}

/** The sidebar repeats the manual's index: a group for each `##` section, and an entry for each item of its lists. */
import { marked, type MarkedToken, type Token, type Tokens } from "marked";
import type { DefaultTheme } from "vitepress";
import type { Contents } from "./contents.ts";
import { addressOf } from "./links.ts";

type Item = DefaultTheme.SidebarItem;

export function sidebarOf({ pages, addresses }: Contents): Item[] {
  const index = pages["index.md"];
  if (index === undefined) throw new Error("no such file: docs/README.md");

  /** An item's first link names its page. Any others belong to its description. */
  const entriesOf = (list: Tokens.List): Item[] =>
    list.items.flatMap(({ tokens }) => {
      const items = tokens.filter(isList).flatMap(entriesOf);
      const link = firstLink(tokens.filter((token) => !isList(token)));
      if (link === undefined) return items;
      return {
        text: htmlOf(link.text),
        link: addressOf(addresses, index.source, link.href),
        ...(items.length > 0 && { items }),
      };
    });

  const groups: Item[] = [];
  for (const token of marked.lexer(index.markdown) as MarkedToken[]) {
    if (isList(token)) groups.at(-1)?.items?.push(...entriesOf(token));
    // VitePress also opens the group of the current page.
    if (token.type === "heading" && token.depth === 2)
      groups.push({ text: htmlOf(token.text), collapsed: groups.length > 0, items: [] });
  }
  const reference = Object.values(pages)
    .filter(({ source }) => source.startsWith("docs/api/"))
    .map(({ source, markdown }) => ({
      text: /^# Exports of (.*)/.exec(markdown)?.[1],
      link: addresses[source],
    }));
  groups.push({ text: "Library API", collapsed: true, items: reference });
  return groups.filter(({ items }) => items?.length !== 0);
}

function isList(token: Token): token is Tokens.List {
  return token.type === "list";
}

function firstLink(tokens: Token[]): Tokens.Link | undefined {
  let first: Tokens.Link | undefined;
  void marked.walkTokens(tokens, (token) => {
    if (token.type === "link") first ??= token as Tokens.Link;
  });
  return first;
}

function htmlOf(markdown: string): string {
  return marked.parseInline(markdown, { async: false });
}

/**
 * How the site's search ranks sections. VitePress sends each function of these options to the browser as text, so one
 * that runs there can use nothing outside itself.
 */
import { posix } from "node:path";
import { marked, type Tokens } from "marked";
import type { DefaultTheme } from "vitepress";
import type { Contents } from "./contents.ts";
import { addressOf } from "./links.ts";

/** What VitePress gives to the index. `titles` are the headings above the section's own. */
interface Section {
  readonly id: string;
  readonly title: string;
  readonly titles: readonly string[];
  readonly text: string;
}

/** Words with which the manual refers to an address on the site. */
interface Description {
  readonly address: string;
  readonly text: string;
}

export function searchOptions(contents: Contents): DefaultTheme.LocalSearchOptions["miniSearch"] {
  const [entries, links] = [indexEntries(contents), linkTexts(contents)];
  return {
    options: {
      // Runs only while the index is built. Links and the manual's index often name a task in other words than its heading.
      extractField: (section: Section, field) => {
        if (field === "title") return [section.title, ...textsOn(section, entries)].join(": ");
        if (field === "text") return [section.text, ...textsOn(section, links)].join("\n");
        return section[field as keyof Section];
      },
      processTerm,
    },
    searchOptions: {
      combineWith: "OR",
      // Only the last word may be unfinished.
      prefix: (_, index, terms) => index === terms.length - 1,
      fuzzy: (term) => term.length > 5 && 1,
      weights: { prefix: 0.2, fuzzy: 0.1 },
      boost: { title: 3, text: 1.5, titles: 0.5 },
      // By default a short heading or section outranks the longer one that explains the subject.
      bm25: { k: 1.2, b: 0.1, d: 0 },
      boostDocument,
    },
  };
}

/** An address without an anchor leads to the page's first section. */
function textsOn({ id, titles }: Section, descriptions: readonly Description[]): string[] {
  return descriptions
    .filter(
      ({ address }) => id === address || (titles.length === 0 && id.startsWith(`${address}#`)),
    )
    .map(({ text }) => text);
}

/** The links of the written manual. */
function linkTexts({ pages, addresses }: Contents): Description[] {
  const links: Description[] = [];
  for (const { source, markdown } of Object.values(pages)) {
    if (!source.startsWith("docs/") || source.startsWith("docs/api/")) continue;
    void marked.walkTokens(marked.lexer(markdown), (token) => {
      if (token.type !== "link") return;
      const { href, text } = token as Tokens.Link;
      const link = href.startsWith("#") ? posix.basename(source) + href : href;
      links.push({ address: addressOf(addresses, source, link), text });
    });
  }
  return links;
}

/** Each item of the manual's index is a link, a colon, and what the page is about. */
function indexEntries({ pages, addresses }: Contents): Description[] {
  const { source = "", markdown = "" } = pages["index.md"] ?? {};
  return Array.from(
    markdown.matchAll(/^- \[.*?\]\((.*?)\): (.*)/gm),
    ([, link = "", text = ""]) => ({
      address: addressOf(addresses, source, link),
      text: text.replaceAll("`", ""),
    }),
  );
}

/**
 * Drops the words that only make a sentence, and cuts off the endings that inflect a word. What remains is the start of
 * the word, since VitePress highlights it in the results. A host runs one node, so readers use either word for both.
 */
function processTerm(term: string): string | null {
  const word = term.toLowerCase();
  const fillers = [
    "a an the this that i me my it you your s t",
    "how what when which is are can do does don won should",
    "and or for from in of on to with",
  ];
  if (fillers.some((words) => words.split(" ").includes(word))) return null;
  return word
    .replace(/^host(?=s?$)/, "node")
    .replace(/(?<=...)(ies|ied|ing|ed|(?<![su])s)$/, "")
    .replace(/(?<=...)([ey]|(?<=([gmnpt]))\2)$/, "");
}

/** Ranks the guides first, then the reference, and then declarations, design pages and sources. */
function boostDocument(address: string): number {
  if (/^\/(start|develop|discovery|operate|simulate)\//.test(address)) return 3;
  return /^\/(promises|reference)\b/.test(address) ? 2 : 1;
}

/** Makes VitePress read the pages as GitHub does. */
import { slug } from "github-slugger";
import type { MarkdownEnv, MarkdownOptions, MarkdownRenderer } from "vitepress";
import type { Contents } from "./contents.ts";
import { addressOf, linkAttribute } from "./links.ts";

interface Env extends MarkdownEnv {
  readonly isForSearch?: true;
}

export function markdownOptions(contents: Contents): MarkdownOptions {
  return {
    anchor: { slugify: (heading) => slug(heading) },
    // These extensions would take text such as `{name}` for their own syntax.
    attrs: false,
    component: false,
    container: false,
    config(md) {
      rewriteLinks(md, contents);
      linkPictures(md);
      skipHighlightingForSearch(md);
      hideFromVue(md);
    },
  };
}

/** The HTML from which VitePress builds the search index. */
export function renderForSearch(
  markdown: string,
  env: MarkdownEnv,
  md: MarkdownRenderer,
): Promise<string> {
  return md.renderAsync(markdown, { ...env, isForSearch: true } satisfies Env);
}

function rewriteLinks(md: MarkdownRenderer, { pages, addresses }: Contents): void {
  md.core.ruler.push("rewrite-links", ({ tokens, env }) => {
    const page = pages[(env as Env).relativePath];
    if (page === undefined) return;
    const rewrite = (link: string): string => addressOf(addresses, page.source, link);
    for (const token of tokens.flatMap((block) => block.children ?? block)) {
      if (token.type === "html_block" || token.type === "html_inline")
        token.content = token.content.replace(linkAttribute, rewrite);
      for (const name of ["href", "src"]) {
        const link = token.attrGet(name);
        if (link !== null) token.attrSet(name, rewrite(link));
      }
    }
  });
}

/** A click opens a picture in full size, since a drawing's labels are too small on a phone. */
function linkPictures(md: MarkdownRenderer): void {
  const { image } = md.renderer.rules;
  md.renderer.rules.image = (tokens, index, ...rest) => {
    const html = image?.(tokens, index, ...rest) ?? "";
    if (tokens[index - 1]?.type === "link_open") return html;
    return `<a href="${md.utils.escapeHtml(tokens[index]?.attrGet("src") ?? "")}">${html}</a>`;
  };
}

/** Highlighting is the slowest part of rendering, and the index needs only the words. */
function skipHighlightingForSearch(md: MarkdownRenderer): void {
  md.core.ruler.push("plain-code", ({ tokens, env }) => {
    if ((env as Env).isForSearch !== true) return;
    for (const token of tokens) if (token.type === "fence") token.type = "code_block";
  });
}

/**
 * VitePress compiles a page as a Vue template, in which `{{ name }}` is an expression and `<name>` an unclosed element.
 * As one string the page stays as it is, and Vue need not compile an element for each highlighted word.
 */
function hideFromVue(md: MarkdownRenderer): void {
  const render = md.renderAsync.bind(md);
  md.renderAsync = async (markdown, env?: Env) => {
    const html = await render(markdown, env);
    if (env?.isForSearch === true) return html;
    return `<div v-html="${md.utils.escapeHtml(JSON.stringify(html))}"></div>`;
  };
}

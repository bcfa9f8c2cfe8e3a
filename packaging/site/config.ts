/** The configuration of VitePress. */
import type { DefaultTheme, UserConfig } from "vitepress";
import type { Contents } from "./contents.ts";
import { markdownOptions, renderForSearch } from "./markdown.ts";
import { searchOptions } from "./search.ts";
import { sidebarOf } from "./sidebar.ts";

export const icon = "visualizer/icon.svg";

export function siteConfig(contents: Contents, version: string): UserConfig<DefaultTheme.Config> {
  return {
    title: "Patina",
    description: `The manual of Patina ${version}`,
    head: [["link", { rel: "icon", href: `/${icon}` }]],
    markdown: markdownOptions(contents),
    // `gatherContents` has checked them, and knows the files that are not pages.
    ignoreDeadLinks: true,
    // The server is on the reader's machine, so pages load at once anyway.
    router: { prefetchLinks: false },
    vite: {
      logLevel: "error",
      build: { license: { fileName: "licenses.txt" }, reportCompressedSize: false },
    },
    themeConfig: {
      logo: `/${icon}`,
      nav: [
        { text: "About", link: "/README.html" },
        { text: `Changes in ${version}`, link: "/CHANGELOG.html" },
      ],
      sidebar: sidebarOf(contents),
      outline: [2, 3],
      notFound: {
        title: "No such page",
        quote: "It may have moved in this release. Try the search.",
        linkText: "Go to the contents",
      },
      search: {
        provider: "local",
        options: {
          detailedView: true,
          _render: renderForSearch,
          miniSearch: searchOptions(contents),
        },
      },
    },
  };
}

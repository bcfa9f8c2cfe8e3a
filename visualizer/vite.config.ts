import { build, defineConfig, type Plugin, type UserConfig } from "vite";

/** One script and one style sheet, with relative addresses: the page can be served under any path. */
function page(entry: string, outDir: string, emptyOutDir: boolean): UserConfig {
  return {
    root: import.meta.dirname,
    base: "./",
    publicDir: false,
    build: {
      outDir,
      emptyOutDir,
      target: "es2024",
      modulePreload: { polyfill: false },
      assetsInlineLimit: 0,
      cssMinify: true,
      reportCompressedSize: false,
      chunkSizeWarningLimit: 1000,
      rolldownOptions: {
        input: `${import.meta.dirname}/${entry}`,
        output: { codeSplitting: false },
      },
    },
  };
}

/** Builds the console separately into the same folder: shared chunks would break the visualizer's worker and one-file pages. */
const consolePage: Plugin = {
  name: "console-page",
  async writeBundle({ dir = "dist" }) {
    await build({ ...page("console.html", dir, false), configFile: false, logLevel: "silent" });
  },
};

export default defineConfig({ ...page("index.html", "dist", true), plugins: [consolePage] });

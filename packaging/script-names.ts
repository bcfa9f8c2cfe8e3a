/** The scripts of workers and child processes: how sources name them, and where the bundle keeps them. */
import { basename, join, relative } from "node:path";

export const scriptUrl: RegExp = /new URL\("(\.{1,2}\/[^"]+\.ts)", import\.meta\.url\)/g;

/** `runtime/engine/writer/process/main.ts` becomes `runtime/writer/main.js`, which `ps` shows: two folders deep. */
export function bundledName(script: string): string {
  const path = relative(join(import.meta.dirname, ".."), script);
  const [top, part] = path.replace(/^runtime\/(engine|front)\//, "runtime/").split("/");
  return `${top}/${part}/${basename(script, ".ts")}.js`;
}

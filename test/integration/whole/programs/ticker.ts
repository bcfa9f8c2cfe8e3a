/** A program that tells of its life. With an argument, it fails in that way. */
import { appendFileSync, readFileSync } from "node:fs";

function fail(): never {
  throw new RangeError("a bug");
}

const [mode] = process.argv.slice(2);
appendFileSync("starts", "x");
console.log(JSON.stringify({ start: readFileSync("starts").length, of: process.env["OF"] }));
if (mode === "throws") setTimeout(fail, 100);
if (mode === "misdials") await fetch("http://127.0.0.1:9999");
process.on("SIGTERM", () => {
  process.stderr.write("goodbye");
  process.exit(0);
});
setInterval(() => console.log("tick"), 100);

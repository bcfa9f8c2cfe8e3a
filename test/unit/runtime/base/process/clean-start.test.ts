import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { cleanEnvironment } from "../../../../../runtime/base/process/clean-start.ts";
import { childEnvironment } from "../../../../../runtime/base/process/v8-options.ts";
import { testFolder } from "../../../../support/folders.ts";

test("an embedded node keeps only the options that describe the machine", () => {
  const kept = '--dns-result-order ipv4first --require "/my app/.pnp.cjs"';
  const env = {
    NODE_OPTIONS: `-r "a --tls-min.js" --inspect ${kept} --import=tsx --use-system-ca`,
  };
  expect(cleanEnvironment("thread", env)).toEqual({ NODE_OPTIONS: kept });
  expect(cleanEnvironment("process", env)).toEqual({ NODE_OPTIONS: `${kept} --use-system-ca` });
  expect(cleanEnvironment("process", childEnvironment(env))).toMatchObject(env);
});

test("a thread and a child run no preload, and send no report of watch mode", () => {
  const cwd = testFolder();
  const folder = join(import.meta.dirname, "../../../../../runtime/base/process");
  const files = {
    "flag.mjs": "globalThis.state = 'preloaded';",
    "variable.cjs": "globalThis.state = 'preloaded';",
    "child.mjs": "console.log('child', globalThis.state ?? 'clean');",
    "thread.mjs": `import { parentPort } from "node:worker_threads";
      parentPort.postMessage(globalThis.state ?? "clean");`,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
  const program = `import { once } from "node:events";
    import { pathToFileURL } from "node:url";
    import { startThread } from ${JSON.stringify(join(folder, "clean-start.ts"))};
    import { Child } from ${JSON.stringify(join(folder, "child.ts"))};
    console.log("thread", ...(await once(startThread(pathToFileURL("thread.mjs")), "message")));
    new Child({ script: pathToFileURL("child.mjs"), frame() {}, ended() {} });`;
  const NODE_OPTIONS =
    "-r ./variable.cjs --use-openssl-ca --tls-min-v1.3 --dns-result-order=ipv4first";
  const env = { ...process.env, NODE_OPTIONS, WATCH_REPORT_DEPENDENCIES: "1" };
  const words = ["--import", "./flag.mjs", "--input-type=module", "-e", program];
  const said = execFileSync(process.execPath, words, { cwd, env, encoding: "utf8" });
  expect(said).toBe("thread clean\nchild clean\n");
});

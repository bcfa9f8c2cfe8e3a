/** Programs that a loader may get wrong. The first file's default export returns what the program has observed. */
export type Files = Readonly<Record<string, string>>;

export const hardFiles: Readonly<Record<string, Files>> = {
  "nested templates": {
    "a.ts":
      "export default () => `a${[1].map((n) => `\n tcp://n${n} /* export default */ import.meta`)}`;",
  },
  "regular expressions and divisions": {
    "a.js": String.raw`const isUrl = (s) => /^https?:\/\//.test(s); let a = 8, g = 2;
      if (a) /["'/*]/.test("");
      export default () => [isUrl("http://"), a++ /2/ g, /export {a}/.source];`,
  },
  "no semicolons": {
    "a.mjs": `const seen = []
      import { add } from "./b.mjs"
      [1].forEach((n) => seen.push(n))
      add(seen)
      export default () => seen
      add(seen)`,
    "b.mjs": "export const add=list=>list.push(list.length)\nexport{add as plus}",
  },
  "a hashbang, a byte order mark, CRLF and a last comment": {
    "a.mjs": '#!/usr/bin/env node\r\nimport é from "./b c.mjs";\r\nexport default () => é // end',
    "b c.mjs": "\uFEFFexport default `😀\r\n`",
  },
  "live, shadowed and read-only imports": {
    "a.mjs": `import { n, next, self } from "./b.mjs";
      export default () => {
        next();
        try { n = 7; } catch (error) { return [error.name, { n }, ((n) => n)(5), self(), self?.(), self\`\`, this]; }
      };`,
    "b.mjs":
      "export let n = 0; export const next = () => n++; export function self() { return this; }",
  },
  "every form of export": {
    "a.mjs": `import * as all from "./b.mjs"; import { "a b" as spaced } from "./b.mjs";
      export default () => [Object.keys(all), spaced, all.rest, all.c.default, all.sep, all[Symbol.toStringTag]];`,
    "b.mjs": `export const { x, y: [z = 3], ...rest } = { x: 1, y: [], w: 2 }; export { z as "a b" };
      export * from "./c.mjs"; export * from "./d.mjs"; export * as c from "./c.mjs"; export { sep } from "node:path";`,
    "c.mjs": "export const x = 9, ambiguous = 1, same = 2; export default 4;",
    "d.mjs": 'export const ambiguous = 2; export { same } from "./c.mjs"; export * from "./b.mjs";',
  },
  "default exports without a name": {
    "a.mjs": `import b from "./b.mjs"; import c from "./c.mjs"; import d from "./d.mjs"; import e from "./e.mjs";
      export default () => [b.name, c.name, d.name, e];`,
    "b.mjs": "export default async function* /* ( */ () {}\n[1].at(0)",
    "c.mjs": "export /* default */\ndefault class extends Map {}\n(1)",
    "d.mjs": "export default(function named() {});",
    "e.mjs": "let n = 1; export default n; n++;",
  },
  "a cycle with hoisting and a dead zone": {
    "a.mjs": `import { seen } from "./b.mjs"; export const late = 1;
      export default function () { return seen; } export function early() { return "early"; }`,
    "b.mjs": `import main, { early, late } from "./a.mjs"; export const seen = [early(), main.name];
      try { late; } catch (error) { seen.push(error.message); }`,
  },
  JSON: {
    "a.mjs": `import data from "./b.json" with { type: "json" }; import { createRequire } from "node:module";
      export default () => [data.n++, Object.keys(data), createRequire(import.meta.url)("./b.json").n++];`,
    "b.json": '{ "n": 1, "__proto__": 2 }',
  },
  CommonJS: {
    "a.mjs": `import whole, { n, next } from "./b.cjs"; import * as all from "./b.cjs";
      export default () => [next(), n, whole.n, Object.keys(all), whole.other()];`,
    "b.cjs": `exports.n = 0; exports.next = () => ++exports.n; this.other = require("./c"); return; exports.n = 5;`,
    "c.js": `"use strict"; const early = Object.keys(require("./b.cjs")); const esm = require("./d.mjs");
      module.exports = () => [early, esm.default(), esm.__esModule, require("path").basename(__filename), (function () { return this; })()];`,
    "d.mjs": "let n = 0; export default () => n++;",
  },
  "a CommonJS module": {
    "a.cjs": `let n = 010; try { require("absent"); } catch (error) { n += error.code; }
      module.exports = () => (n += "!");`,
  },
  "import()": {
    "a.mjs": `const name = "c"; export default async () => [
      (await import("./b.mjs")).next(), (await import("./b.mjs?other")).next(), (await import(\`./\${name}.mts\`)).next()];`,
    "b.mjs": "let n = 0; export const next = () => n++;",
    "c.mts": 'export * from "./b.mjs";',
  },
  "import() that fails": {
    "a.mjs": `const why = (error) => error.code ?? error.message;
      export default () => Promise.all([import("./absent.mjs"), import("absent"), import("./b.mjs"), import("./b.mjs")].map((one) => one.catch(why)));`,
    "b.mjs": 'throw new Error("refused");',
  },
  "import.meta and subpath imports": {
    "a.js": `import "#b"; import.meta.own = 1;
      export default () => [import . meta.url, import.meta.dirname, import.meta.resolve("#b"), import.meta.own++, typeof require];`,
    "b.js": 'if (this !== undefined) throw new Error("not a module");',
    "package.json": '{ "type": "module", "imports": { "#b": "./b.js" } }',
  },
  types: {
    "a.ts": `import type { A } from "./absent.ts"; export type { A }; export interface B { import: "x" }
      export declare const absent: 1; let n = 0; const next = <T,>(a: T): [T,
        number] => [a, n++] satisfies unknown[];
      export default (() => next<string>("a")) as unknown;`,
  },
  "classes and closures": {
    "a.mjs": `let n = 0; const counter = (from, read = () => from) => (step) => () => ({ now: (from += step), read: read() });
      class A { static #made = 0; #id = n++; field = () => this.#id + n; static { A.#made++; } constructor(f) { f(); } }
      class B extends A { constructor() { super(() => n < 0 && this); this.target = new.target.name; } }
      const next = counter(1)(2), loops = []; for (let i = 0; i < 2; i++) { loops.push(() => i++); }
      export default () => [next(), new B().field(), new B().field.name, new B().target, loops.map((f) => f()), eval("n")];`,
  },
  "symbols, disposal and the text of a function": {
    "a.mjs": `const [a, b] = [1, 2].map(() => Symbol("s")), seen = [];
      using resource = { [Symbol.dispose]() { seen.push("disposed"); } };
      function pure(x) { /* kept */ return [1].map((y) => x + y); }
      export default () => [a === b, Symbol() === Symbol(), a.description, seen, String(pure)];`,
  },
  "places in stack traces": {
    "a.ts": `import {
        first,
      } from "./b.mjs";
      export default function (): unknown {
        const error: Error = new Error();
        return [first, error].map(({ stack }) => /file:[^)\\n]*/.exec(stack)[0]);
      }`,
    "b.mjs": "export const first = new Error();",
  },
};

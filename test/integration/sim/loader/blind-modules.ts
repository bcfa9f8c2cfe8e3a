/** Modules in which every node leads, with a property that would not notice if it saw only its own variables. */
import type { Files } from "./hard-files.ts";

/** `lead` runs on each node after 100 ms, and `resign` 100 ms later, so that nothing is left at the end. */
export function electing(
  top: string,
  lead: string,
  property: string,
  resign = "role = null",
): Files {
  return {
    "a.mjs": `${top}
      export default {
        protocol(node) {
          let role = null;
          return {
            start() { node.setTimer("lead", 100); node.setTimer("resign", 200); },
            timer(name) { if (name === "lead") { ${lead}; } else { ${resign}; } },
            state: () => ({ role }),
          };
        },
        always: { one: ${property} },
      };`,
  };
}

export function atMostOne(isLeader: string): string {
  return `(sim) => sim.live.map(({ state }) => state?.role).filter((role) => ${isLeader}).length <= 1`;
}

const monitorClass = `const monitor = new (class {
  #n = 0; add() { this.#n++; } isSafe() { return this.#n <= 1; } check = () => this.#n <= 1;
})();`;

export const blindModules: Readonly<Record<string, Files>> = {
  "a count that returns to zero": electing("let n = 0;", "n++", "() => n <= 1", "n--"),
  "an alias": electing(
    "const all = { seen: new Map() }, { seen } = all;",
    "seen.set(node.n)",
    "() => all.seen.size <= 1",
  ),
  "a closure": electing(
    "const [add, isSafe] = ((n) => [() => n++, () => n <= 1])(0);",
    "add()",
    "isSafe",
  ),
  "a private field": electing(monitorClass, "monitor.add()", "() => monitor.isSafe()"),
  "a bound method": electing(monitorClass, "monitor.add()", "monitor.isSafe.bind(monitor)"),
  "an arrow function of an instance": electing(monitorClass, "monitor.add()", "monitor.check"),
  "an instance of which only arrow functions remain": electing(
    "class M { n = 0; add = () => this.n++; ok = () => this.n <= 1; } const make = ()=>new M(); const { add, ok } = make();",
    "add()",
    "ok",
  ),
  "an object of which only bound methods remain": electing(
    "const all = []; const add = all.push.bind(all); const at = all.at.bind(all);",
    "add(node.n)",
    "() => at(1) === undefined",
  ),
  "an object that its method's arrow functions keep": electing(
    "const [add, ok] = { n: 0, both() { return [() => this.n++, () => this.n <= 1]; } }.both();",
    "add()",
    "ok",
  ),
  "a static field": electing(
    "class Leader { static n = 0; id = Leader.n++; }",
    "new Leader()",
    "() => Leader.n <= 1",
  ),
  "a set that is made on demand": electing(
    "let set; const get = () => (set ??= new Set());",
    "get().add(node.n)",
    "() => get().size <= 1",
  ),
  "a typed array": electing(
    "const counts = new Uint8Array(1);",
    "counts[0]++",
    "() => counts[0] <= 1",
  ),
  "a namespace": {
    ...electing('import * as monitor from "./b.mjs";', "monitor.add()", "() => monitor.n <= 1"),
    "b.mjs": "export let n = 0; export function add() { n++; }",
  },
  CommonJS: {
    ...electing('import { add, isSafe } from "./b.cjs";', "add()", "isSafe"),
    "b.cjs":
      "exports.n = 0; exports.add = () => exports.n++; exports.isSafe = () => exports.n <= 1;",
  },
  JSON: {
    ...electing(
      'import seen from "./b.json" with { type: "json" };',
      "seen.push(1)",
      "() => seen.length <= 1",
    ),
    "b.json": "[]",
  },
  "a flag that nodes read": electing(
    "let isOn = false;",
    "role = isOn",
    atMostOne("(isOn = true) && role"),
  ),
  "a base class": electing(
    "class Role {} class Leader extends Role {}",
    "role = new Leader()",
    atMostOne("role instanceof Role"),
  ),
  "a frozen class": electing(
    "class Leader {} Object.freeze(Leader);",
    "role = new Leader()",
    atMostOne("role instanceof Leader"),
    "",
  ),
  "a constructor": electing(
    "class Leader {}",
    "role = new Leader()",
    atMostOne("role?.constructor === Leader"),
  ),
  "a constant object": electing(
    "const roles = { leader: {} };",
    "role = roles.leader",
    atMostOne("role === roles.leader"),
  ),
  "a function as a state": electing(
    "function leading() {}",
    "role = leading",
    atMostOne("role === leading"),
  ),
  "a verdict that depends on a variable which only nodes use": electing(
    "const leaders = new Set(), faults = [];",
    "if (leaders.add(node.n).size > 1) faults.push(node.n)",
    "() => faults.length === 0",
  ),
  "such a flag in a second file": {
    ...electing('import { elected, isSafe } from "./b.mjs";', "elected()", "isSafe"),
    "b.mjs":
      "let n = 0, isBad = false; export function elected() { isBad = ++n > 1; } export const isSafe = () => !isBad;",
  },
  "a package's closure": {
    ...electing(
      'import { store } from "./node_modules/store.mjs"; const { get, set } = store(0);',
      "set(get() + 1)",
      "() => get() <= 1",
    ),
    "node_modules/store.mjs":
      "export const store = (value) => ({ get: () => value, set: (next) => { value = next; } });",
  },
  "a package's private field": {
    ...electing(
      'import { Counter } from "./node_modules/counter.mjs"; const counter = new Counter();',
      "counter.add()",
      "() => counter.read() <= 1",
    ),
    "node_modules/counter.mjs":
      "export class Counter { #n = 0; add() { this.#n++; } read() { return this.#n; } }",
  },
  "a top-level await": electing("let n = await 0;", "n++", "() => n <= 1"),
};

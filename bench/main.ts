/**
 * `npm run bench NAME`: measures and prints figures; asserts nothing, because machines differ.
 * Each bench is a module of its own, loaded when it is asked for.
 */
interface Bench {
  /** Runs with the arguments that follow the bench's name; prints its figures. */
  run(args: readonly string[]): Promise<void>;
}

const benches: Readonly<Record<string, () => Promise<Bench>>> = {
  age: () => import("./age/main.ts"),
  agreement: () => import("./catalog/agreement.ts"),
  backup: () => import("./cluster/backup.ts"),
  catalog: () => import("./catalog/main.ts"),
  check: () => import("./check/main.ts"),
  cost: () => import("./cost/main.ts"),
  crowd: () => import("./crowd/main.ts"),
  erase: () => import("./store/erase.ts"),
  interfaces: () => import("./interfaces/main.ts"),
  large: () => import("./cluster/large.ts"),
  live: () => import("./live/main.ts"),
  migration: () => import("./cluster/migration.ts"),
  month: () => import("./store/month.ts"),
  history: () => import("./store/history.ts"),
  net: () => import("./cluster/net.ts"),
  cluster: () => import("./cluster/main.ts"),
  once: () => import("./cluster/once.ts"),
  order: () => import("./order/main.ts"),
  postgres: () => import("./cluster/postgres.ts"),
  recording: () => import("./sim/recording.ts"),
  rewrite: () => import("./store/rewrite.ts"),
  sign: () => import("./store/sign.ts"),
  sim: () => import("./sim/main.ts"),
  sizing: () => import("./cluster/sizing.ts"),
  store: () => import("./store/main.ts"),
  swim: () => import("./sim/swim.ts"),
  testing: () => import("./sim/testing.ts"),
  ui: () => import("./sim/ui.ts"),
  world: () => import("./world/main.ts"),
};

const [name = "", ...args] = process.argv.slice(2);
const load = benches[name];
if (load === undefined) {
  process.stderr.write(
    `usage: npm run bench NAME, where NAME is one of: ${Object.keys(benches).join(", ")}\n`,
  );
  process.exitCode = 2;
} else {
  const bench = await load();
  try {
    await bench.run(args);
  } catch (error) {
    const why = optionProblem(error);
    if (why === null) throw error;
    process.stderr.write(
      `bench ${name}: ${why}; npm run bench ${name} -- --help lists the options\n`,
    );
    process.exitCode = 2;
  }
}

/** A short description of the problem, if the error is about the arguments. */
function optionProblem(error: unknown): string | null {
  const { code, message } = error as { code?: unknown; message?: unknown };
  if (typeof code !== "string" || !code.startsWith("ERR_PARSE_ARGS")) return null;
  // The rest is about how to write arguments that begin with a dash.
  const first = String(message).split(". ")[0] as string;
  return first.charAt(0).toLowerCase() + first.slice(1);
}

/** How each command is tried where the program is installed: in their order, beside a running node. */

/** Files of that place, by name. */
export type Place = (name: string) => string;

export interface Tried {
  readonly args: readonly string[];
  /** Part of what it prints. */
  readonly says: string;
}

export const idsModule = `import { defineModule } from "patina/sim";
export default defineModule({ workload: "unique-ids", protocol: () => ({ request: async () => crypto.randomUUID() }) });`;

/** By the command's name. `agent` runs meanwhile, and `demo` has a test of its own. */
export function triedCommands(at: Place, api: string): Readonly<Record<string, Tried>> {
  const node = ["-c", at("n0.toml")];
  const certs = ["--dir", at("certs")];
  const results = ["--out", at("results")];
  return {
    "config check": { args: node, says: " tables" },
    "config show": { args: node, says: "db.path" },
    doctor: { args: node, says: "certificates" },
    exec: { args: [...node, "INSERT INTO kv VALUES ('a', 'one')"], says: "1" },
    query: { args: [...node, "SELECT v FROM kv"], says: "one" },
    import: { args: [at("copy.csv"), ...node], says: "no such file" },
    export: { args: ["-", ...node], says: "INSERT INTO" },
    sql: { args: [...node, "-e", "SELECT v FROM kv"], says: "one" },
    history: { args: node, says: "INSERT INTO kv VALUES" },
    purge: { args: node, says: "erased" },
    revert: { args: ["n0:999", ...node], says: "is not in the history" },
    init: { args: ["--dir", at("first")], says: "patina agent" },
    // These run until they are stopped, or refused.
    dev: { args: [at("")], says: "it is a folder" },
    docs: { args: ["--port", api.replace(/.*:/, "")], says: "address already in use" },
    subscribe: { args: [...node, "SELECT w FROM kv"], says: "no such column: w" },
    template: {
      args: [`${at("tokens.toml")}:${at("made.toml")}`, "--once", "--json", ...node],
      says: '"changed":true',
    },
    "consul sync": { args: [...node, "--consul-addr", "nowhere"], says: "must be HOST:PORT" },
    lock: { args: ["--api-addr", "no such host", "job", "--", "true"], says: "address" },
    types: { args: node, says: "export interface Kv {" },
    setup: { args: ["--name", "n"], says: "need --init or --join" },
    ping: { args: node, says: "the node responds" },
    status: { args: node, says: "n0" },
    members: { args: node, says: "n0" },
    "services register": {
      args: ["--name", "web", "--ttl", "1h", ...node],
      says: "registered web",
    },
    "services heartbeat": { args: ["web", ...node], says: "passing" },
    "services maintenance": { args: ["on", "web", ...node], says: "is in maintenance" },
    "services list": { args: ["web", ...node], says: "critical" },
    why: { args: ["--service", "web", ...node], says: "in maintenance" },
    "services deregister": { args: ["web", ...node], says: "deregistered web" },
    "agreement init": { args: ["n0", "--prefix", "locks/", ...node], says: "leader" },
    "agreement status": { args: node, says: "0 more voters may fail" },
    "agreement replace": { args: ["n0", "n0", ...node], says: "leader" },
    "agreement voters": { args: ["n0", ...node], says: "leader" },
    "agreement prefix add": { args: ["more/", ...node], says: "locks/ more/" },
    "agreement prefix remove": { args: ["more/", ...node], says: "leader" },
    "agreement recover": {
      args: ["n0", "--old-voters-are-gone", ...node],
      says: "still has a majority",
    },
    "sync-state": { args: node, says: "1" },
    subs: { args: node, says: "" },
    reload: { args: node, says: "nothing has changed" },
    leave: { args: node, says: "the node stays" },
    "schema plan": { args: [at("more.sql"), ...node], says: "to apply" },
    "schema apply": { args: [at("more.sql"), ...node], says: "added: 1 table (more)" },
    "schema adopt": { args: node, says: "no rows are waiting" },
    "schema terminate": { args: ["1", ...node], says: "no such session" },
    "schema show": { args: node, says: "CREATE TABLE more" },
    "schema undo": { args: ["--allow-destructive", ...node], says: "more" },
    "canary start": { args: ["kv", ...node], says: "every member would be a canary" },
    "canary list": { args: [...node, "--json"], says: '"canaries":[]' },
    "canary release": { args: ["kv", ...node], says: "kv" },
    "canary stop": { args: ["kv", ...node], says: "kv" },
    backup: { args: [at("copy.db"), ...node], says: "written" },
    "backup list": { args: [at(""), "--json"], says: "[]" },
    "backup verify": { args: [at("copy.db")], says: "intact" },
    restore: { args: [at("copy.db"), "--set", `db.path=${at("new.db")}`], says: "new ids" },
    reseed: { args: [at("copy.db"), "--set", `db.path=${at("seeded.db")}`], says: "reseed id is" },
    quarantine: { args: [...node, "--json"], says: '"failed":0' },
    "members revoke": { args: ["edge-7", ...node], says: "takes the authority's key" },
    "members forget": { args: ["edge-7", ...node], says: "no such member" },
    "left-out list": { args: [...node, "--json"], says: "[]" },
    "left-out apply": { args: ["7", ...node], says: "7" },
    "left-out discard": { args: ["7", ...node], says: "7" },
    "tls init": { args: [...certs, "--cluster", "test"], says: "ca.pem" },
    "tls node": { args: [...certs, "--name", "n", "--address", "127.0.0.1"], says: "n.pem" },
    "tls rotate": { args: [...certs, "--name", "n"], says: "n.pem" },
    "tls replace-authority": { args: ["-c", at("tokens.toml")], says: "not an issuer" },
    "join-token create": { args: ["-c", at("tokens.toml")], says: "not an issuer" },
    "join-token list": { args: ["-c", at("tokens.toml")], says: "not an issuer" },
    "join-token withdraw": { args: ["0", "-c", at("tokens.toml")], says: "not an issuer" },
    "token create": { args: ["reader", "--read", "*", "--json"], says: "sha256:" },
    "token list": { args: ["-c", at("tokens.toml")], says: "old" },
    "token rotate": { args: ["old", "-c", at("tokens.toml")], says: "add --cluster" },
    "token revoke": { args: ["old", "-c", at("tokens.toml")], says: "revoked old" },
    sim: { args: ["split-heal", "--seed", "1", "--trace", at("run.ndjson")], says: "split-heal" },
    run: {
      args: [
        'json:{"nodes":2,"durationMs":300,"expect":{"allow":["failed-calls"]}}',
        "--use",
        at("ids.ts"),
        "--record",
        at("recording"),
      ],
      says: "✓",
    },
    repeat: { args: [at("recording")], says: "all as recorded" },
    "sim merge": { args: [at("sweep.json")], says: "acknowledged" },
    replay: { args: [at("run.ndjson"), "--out", at("run.html"), "--json"], says: "run.html" },
    check: { args: [at("run.ndjson"), "--model", "register"], says: "line 1: an event needs" },
    record: {
      args: [api, "--seconds", "1", "--json", "--out", at("real.ndjson")],
      says: "real.ndjson",
    },
    "experiment list": { args: [], says: "06-anti-entropy" },
    "experiment run": { args: ["06", "--quick", ...results], says: "README.md" },
    "experiment render": { args: ["06", ...results, "--json"], says: '"rendered":1' },
    "experiment merge": { args: [at("shards/06-anti-entropy.shard-1-of-1.json")], says: "runs" },
    "json-schema": { args: ["config"], says: "schema_paths" },
    completion: { args: ["bash"], says: "patina" },
  };
}

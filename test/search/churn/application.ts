/** What runs on each host of the fleet: a client that inserts with a SERIAL key, and a migration tool. */
import { sleep } from "../../../runtime/lab/os/builtins/timers.ts";
import { running } from "../../../runtime/lab/os/kernel/thread.ts";
import {
  migrate,
  multipliesPrices,
  type Release,
} from "../../../runtime/lab/whole/workloads/service/releases.ts";
import { connectionFailure } from "../../../runtime/lab/whole/clients/postgres.ts";
import { within } from "../../../runtime/lab/whole/hosts/cluster.ts";
import type { WholeHost } from "../../../runtime/lab/whole/hosts/host.ts";
import type { Findings } from "./findings.ts";

export const ordersTable = "CREATE TABLE orders (id SERIAL PRIMARY KEY, host TEXT)";

const insertEveryMs = 2000;
/** A host may refuse inserts for this long after its boot or its last insert. */
const refusedMs = 30_000;
const migrationMs = 90_000;
const connectAgainMs = 100;
const migrateAgainMs = 2000;
/** Enough that the table has rows of former hosts, and few enough that it does not hide the growth of anything else. */
const ordersKept = 20;

const variants: readonly Release["variant"][] = [
  "seed-row",
  "add-column",
  "backfill",
  "two-tables",
  "type-change",
  "new-table",
];

/** A refusal that names the members for which the migration cannot run. */
const namedRefusal = /^55000 .*\bhost-\d+/;

interface Instance {
  isOver: boolean;
  /** When it booted, last inserted or was last resumed, in ms. */
  servedMs: number;
  insertError: string;
  /** Why the tool's last run has failed; null if it has not. */
  toolError: string | null;
  migrated: readonly Release[] | null;
}

export class Application {
  readonly counts = { inserts: 0, highestKey: 0, longestRefusalMs: 0, applied: 0, refused: 0 };
  readonly #instances = new Map<WholeHost, Instance>();
  readonly #findings: Findings;
  readonly #nowMs: () => number;
  readonly #keys = new Set<number>();
  readonly #everReleased: Release[] = [];
  /** Replaced at each change, so that a tool sees by identity whether it is current. */
  #releases: readonly Release[] = [];
  #isResting = false;
  /** Whether the tools set `patina.allow_absent = minority`. They do once each kind of release has been tried without. */
  #allowsMinority = false;

  constructor(findings: Findings, nowMs: () => number) {
    this.#findings = findings;
    this.#nowMs = nowMs;
  }

  boot(host: WholeHost): void {
    const instance: Instance = {
      isOver: false,
      servedMs: this.#nowMs(),
      insertError: "no answer",
      toolError: null,
      migrated: null,
    };
    this.#instances.set(host, instance);
    void this.#insertAlways(host, instance);
    void this.#migrateAlways(host, instance);
  }

  shutDown(host: WholeHost): void {
    (this.#instances.get(host) as Instance).isOver = true;
    this.#instances.delete(host);
  }

  /** Waits until each host has taken an insert from now on, and reports those that do not. */
  async awaitInserts(): Promise<void> {
    const beganMs = this.#nowMs();
    const waiting = () => [...this.#instances].filter(([, { servedMs }]) => servedMs <= beganMs);
    const isOverdue = ({ servedMs }: Instance): boolean => this.#nowMs() - servedMs > refusedMs;
    await within(refusedMs + 1, () => waiting().every(([, instance]) => isOverdue(instance)));
    for (const [{ name }, { insertError }] of waiting())
      this.#findings.add("inserts", `${name} took none for ${refusedMs / 1000} s: ${insertError}`);
  }

  /** Does `work` while no client inserts. That time is not counted as a refusal. */
  async rest<T>(work: () => Promise<T>): Promise<T> {
    const beganMs = this.#nowMs();
    this.#isResting = true;
    const result = await work();
    this.#isResting = false;
    for (const instance of this.#instances.values())
      instance.servedMs += this.#nowMs() - Math.max(beganMs, instance.servedMs);
    return result;
  }

  /** Gives all hosts a new migration. If it is refused, the developers take it back, so that later ones can run. @returns what has become of it */
  async release(): Promise<string> {
    const number = this.#everReleased.length;
    const variant = variants[number % variants.length] as Release["variant"];
    const release = { name: `release_${number}`, variant };
    const before = this.#releases;
    this.#everReleased.push(release);
    this.#allowsMinority = number >= variants.length;
    this.#releases = [...before, release];
    if (await this.awaitTools()) {
      this.counts.applied++;
      return `${release.name} (${variant}) is applied`;
    }
    this.counts.refused++;
    this.#releases = before;
    const [first] = this.#instances.values();
    const outcome = `${release.name} (${variant}) is taken back: ${first?.toolError ?? "no answer"}`;
    // Hosts go one at a time, so those that run never lack a majority.
    if (this.#allowsMinority || !outcome.includes("cannot convert or copy"))
      this.#findings.add("migration", outcome);
    return outcome;
  }

  /** Waits for the tools, and reports those that neither finish nor are refused by name. @returns whether any has finished */
  async awaitTools(): Promise<boolean> {
    const isDone = ({ migrated }: Instance): boolean => migrated === this.#releases;
    const waiting = () =>
      [...this.#instances].filter(
        ([, one]) => !isDone(one) && !namedRefusal.test(one.toolError ?? ""),
      );
    for (const instance of this.#instances.values()) instance.toolError = null;
    await within(migrationMs, () => waiting().length === 0);
    for (const [{ name }, { toolError }] of waiting())
      this.#findings.add(
        "migration",
        `the tool on ${name} did not finish: ${toolError ?? "no answer"}`,
      );
    return this.#instances.values().some(isDone);
  }

  /** Reports each migration whose effect or record this host has more often than once, or has lost. */
  async checkEffects(host: WholeHost): Promise<void> {
    const wrong = (text: string): void => this.#findings.add("effect", `on ${host.name}, ${text}`);
    const history = (await host.rows("SELECT name FROM schema_migrations")).flat();
    const roles = (await host.rows("SELECT name FROM roles")).flat();
    let expectedPrice = 1;
    for (const release of this.#everReleased) {
      const { name, variant } = release;
      const records = history.filter((one) => one === name).length;
      const seeded = roles.filter((one) => one === name).length;
      if (records > 1 || (records === 0 && this.#releases.includes(release)))
        wrong(`the history has ${name} (${variant}) ${records} times`);
      if (variant === "seed-row" && seeded !== Math.min(records, 1))
        wrong(`${name} has inserted its row ${seeded} times`);
      if (records > 0 && multipliesPrices(release)) expectedPrice *= 10;
    }
    const [price] = (await host.rows("SELECT price FROM items")).flat();
    if (price !== expectedPrice) wrong(`the price is ${price}, not ${expectedPrice}`);
  }

  async #insertAlways(host: WholeHost, instance: Instance): Promise<void> {
    const statements = [
      ["INSERT INTO orders (host) VALUES (?) RETURNING id", [host.name]],
      `DELETE FROM orders WHERE id = (SELECT id FROM orders ORDER BY random() LIMIT 1) AND (SELECT count(*) FROM orders) > ${ordersKept}`,
    ];
    while (!instance.isOver) {
      const answer = this.#isResting || host.token === null ? null : await host.write(statements);
      if (answer?.status === 200) this.#inserted(host, instance, answer.json.results[0].rows[0][0]);
      else if (answer !== null) instance.insertError = answer.toString().slice(0, 200);
      await sleep(answer?.status === 200 ? insertEveryMs : insertEveryMs / 4);
    }
  }

  #inserted(host: WholeHost, instance: Instance, key: number): void {
    const { counts } = this;
    const waitedMs = this.#isResting ? 0 : this.#nowMs() - instance.servedMs - insertEveryMs;
    if (waitedMs > refusedMs)
      this.#findings.add(
        "inserts",
        `${host.name} took none for ${Math.round(waitedMs / 1000)} s: ${instance.insertError}`,
      );
    if (this.#keys.has(key)) this.#findings.add("keys", `${host.name} gave the key ${key} again`);
    this.#keys.add(key);
    counts.inserts++;
    counts.highestKey = Math.max(counts.highestKey, key);
    counts.longestRefusalMs = Math.max(counts.longestRefusalMs, waitedMs);
    instance.servedMs = this.#nowMs();
    instance.insertError = "no answer";
  }

  async #migrateAlways(host: WholeHost, instance: Instance): Promise<void> {
    while (!instance.isOver) {
      const releases = this.#releases;
      if (instance.migrated === releases || host.token === null || this.#isResting) {
        await sleep(instance.migrated === null ? connectAgainMs : migrateAgainMs);
        continue;
      }
      const session = host.session();
      const error = await migrate(
        releases,
        { tool: "django", allowAbsent: this.#allowsMinority },
        {
          query: (sql) => session.query(sql),
          below: (n) => running().rng.below(n),
          sleep,
          ran() {},
        },
      ).then(
        () => null,
        ({ message }: Error) => message,
      );
      session.close();
      instance.toolError = error;
      if (error === null) instance.migrated = releases;
      else await sleep(error.startsWith(connectionFailure) ? connectAgainMs : migrateAgainMs);
    }
  }
}

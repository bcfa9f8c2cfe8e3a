/**
 * A node's Prometheus metrics. Names are `patina_<what>_<unit>` and are stable; `docs/reference/metrics.md` explains each and
 * what to do about it. Values that the node already tracks are read at scrape time; only HTTP API events are counted as
 * they happen.
 */
// oxlint-disable-next-line typescript/triple-slash-reference -- an ambient module has nothing to import
/// <reference path="./prom-client.d.ts" />
import { monitorEventLoopDelay } from "node:perf_hooks";
import Counter from "prom-client/lib/counter.js";
import Gauge from "prom-client/lib/gauge.js";
import Registry from "prom-client/lib/registry.js";
import type { MetricObjectWithValues, MetricValue } from "prom-client";
import type { NodeStatus } from "../service/node-service.ts";
import type { CatalogStatus } from "../service/catalog-service.ts";
import { counterHelp } from "./counter-help.ts";
import { RequestCounts } from "./request-counts.ts";
import type { WaitingWrites } from "../../../core/node/store.ts";
import { problemKinds } from "./problem.ts";

const nanosecondsPerSecond = 1e9;
/** The sampling interval for event loop delay, in ms. Each sample wakes the process. */
const loopSampleMs = 100;
/** A valid Prometheus name. */
const nameForm = /^[a-z][a-z0-9_]*$/;

/** One process's metrics, in the form that is sent to another process. */
export type CountedMetrics = readonly MetricObjectWithValues<MetricValue<string>>[];

async function summed(all: readonly CountedMetrics[]): Promise<Registry> {
  // Loaded on demand: most nodes serve clients from one process and never need it.
  const { default: AggregatorRegistry } = await import("prom-client/lib/cluster.js");
  return AggregatorRegistry.aggregate([...all]);
}

/** Merges the metrics of several processes: values are summed, and delays take the maximum. */
export async function sumMetrics(all: readonly CountedMetrics[]): Promise<CountedMetrics> {
  return await (await summed(all)).getMetricsAsJSON();
}

/** The API's open requests and streams. */
export interface OpenNow {
  readonly requests: number;
  readonly streams: number;
  readonly queuedBytes: number;
}

export class NodeMetrics {
  readonly #registry = new Registry();
  readonly #loop = monitorEventLoopDelay({ resolution: loopSampleMs });
  readonly #requests = new RequestCounts(this.#registry);
  readonly #refused: Counter<"why">;
  readonly #rows: Counter;
  readonly #expiry: Gauge<"file">;
  readonly #written: Counter<"table" | "source">;
  readonly #inFlight: Gauge;
  readonly #streams: Gauge;
  readonly #queued: Gauge;
  #open = (): OpenNow => ({ requests: 0, streams: 0, queuedBytes: 0 });
  readonly #counts: (() => Readonly<Record<string, number>>)[] = [];
  #others = (): Promise<readonly CountedMetrics[]> => Promise.resolve([]);
  readonly #gauges = new Map<string, Gauge>();
  readonly #totals = new Map<string, { readonly counter: Counter; last: number }>();

  constructor() {
    const registers = [this.#registry];
    this.#refused = new Counter({
      name: "patina_http_refused_total",
      help: "Requests that were refused: no token or a wrong one, a missing right, too many at once.",
      labelNames: ["why"],
      registers,
    });
    this.#written = new Counter({
      name: "patina_table_writes_total",
      help: "Rows inserted, updated or deleted in each replicated table, by this node or by peers.",
      labelNames: ["table", "source"],
      registers,
    });
    this.#rows = new Counter({
      name: "patina_http_rows_total",
      help: "Rows sent to clients.",
      registers,
    });
    this.#expiry = new Gauge({
      name: "patina_certificate_expiry_timestamp_seconds",
      help: "Time at which the certificate in this file expires, in seconds since 1970.",
      labelNames: ["file"],
      registers,
    });
    this.#inFlight = this.#gauge("patina_http_requests_in_flight", "Requests in progress.");
    this.#streams = this.#gauge(
      "patina_http_streams",
      "Open live streams: live queries, members and traces.",
    );
    this.#queued = this.#gauge(
      "patina_http_stream_queued_bytes",
      "Bytes that wait for clients of live streams.",
    );
  }

  /** One request was answered. @param endpoint the route, not the path. */
  answered(endpoint: string, status: number, seconds: number): void {
    this.#requests.add(endpoint, status, seconds);
  }

  refused(why: string): void {
    this.#refused.inc({ why });
  }

  /** Records when a certificate in use expires, in seconds since 1970. */
  certificateExpires(file: string, seconds: number): void {
    this.#expiry.set({ file }, seconds);
  }

  rowsSent(rows: number): void {
    this.#rows.inc(rows);
  }

  /** @param count what is open at the moment. */
  watchOpen(count: () => OpenNow): void {
    this.#open = count;
  }

  /** @param counts returns a component's counters that are not in the node's status. */
  watchCounts(counts: () => Readonly<Record<string, number>>): void {
    this.#counts.push(counts);
  }

  /** @param counted returns the metrics of the node's other processes. */
  addOthers(counted: () => Promise<readonly CountedMetrics[]>): void {
    this.#others = counted;
  }

  /** All metrics, in the Prometheus text format. */
  async text(status: NodeStatus): Promise<string> {
    const others = await this.#others();
    this.#takeStatus(status);
    for (const [name, value] of this.#counts.flatMap((counts) => Object.entries(counts())))
      this.#takeCounter(name, value);
    this.#takeOwn(true);
    if (others.length === 0) return await this.#registry.metrics();
    const own = (await this.#registry.getMetricsAsJSON()) as CountedMetrics;
    return await (await summed([own, ...others])).metrics();
  }

  /** This process's own metrics. @param isScraped whether to reset the figures that are measured per scrape. */
  async counted(isScraped: boolean): Promise<CountedMetrics> {
    this.#takeOwn(isScraped);
    return await this.#registry.getMetricsAsJSON();
  }

  #takeOwn(isScraped: boolean): void {
    const { requests, streams, queuedBytes } = this.#open();
    this.#queued.set(queuedBytes);
    this.#inFlight.set(requests);
    this.#streams.set(streams);
    this.#takeProcess(isScraped);
  }

  get contentType(): string {
    return this.#registry.contentType;
  }

  close(): void {
    this.#loop.disable();
    this.#registry.clear();
  }

  #takeStatus(status: NodeStatus): void {
    const { db, members, lag } = status;
    this.#set(
      "patina_ready",
      "1 if the node is ready for requests.",
      status.unready === null ? 1 : 0,
    );
    this.#set("patina_uptime_seconds", "Time since the node started.", status.uptimeSeconds);
    this.#set("patina_gaps", "Known versions that this node has not received.", status.gaps);
    this.#set("patina_apply_queue", "Received changes that wait to be applied.", status.queueSize);
    this.#set(
      "patina_propagation_lag_p99_seconds",
      "Time from the commit on another node to the apply here, 99th percentile over all actors.",
      status.p99Lag,
    );
    this.#set("patina_db_bytes", "Size of the database file.", db.bytes);
    this.#set("patina_db_wal_bytes", "Size of its write-ahead log.", db.walBytes);
    this.#set("patina_db_rows", "Rows of replicated tables.", db.rows);
    this.#set(
      "patina_db_conflicts",
      "Rows that violate a constraint after a merge, or were set aside because of one.",
      db.conflicts,
    );
    this.#set(
      "patina_db_left_out",
      "Writes that were left out by a rebuild, or because an earlier write was lost.",
      db.leftOut,
    );
    this.#set(
      "patina_db_quarantined_versions",
      "Versions that wait for a table or column that this node lacks, or whose merge failed.",
      db.quarantined,
    );
    this.#set("patina_db_failed_versions", "Quarantined versions whose merge failed.", db.failed);
    this.#written.reset();
    for (const { table, ...rows } of db.writes)
      for (const [source, count] of Object.entries(rows))
        this.#written.inc({ table, source }, count);
    const states = this.#labelled("patina_members", "Members by state.", ["state"]);
    for (const [state, count] of Object.entries(members)) states.set({ state }, count);
    const heads = this.#labelled("patina_head_version", "Highest version held of each actor.", [
      "actor",
    ]);
    for (const [actor, version] of Object.entries(status.heads)) heads.set({ actor }, version);
    this.#takeProblems(status);
    this.#takeWaiting(db.waiting);
    this.#takeLag(lag);
    if (status.catalog) this.#takeCatalog(status.catalog);
    this.#takeQueues(status.queues);
    for (const [name, value] of Object.entries(status.counters)) this.#takeCounter(name, value);
    const info = this.#labelled(
      "patina_info",
      "Always 1; the labels describe this node and its build.",
      ["version", "name", "actor", "region", "schema"],
    );
    const { version, name, actorId, region, schema } = status;
    info.set({ version, name, actor: actorId, region, schema: schema.hash }, 1);
  }

  #takeProblems({ problems = [] }: NodeStatus): void {
    const items = this.#labelled("patina_problems", "Items in the node's list of problems.", [
      "code",
      "severity",
    ]);
    for (const [code, [severity]] of Object.entries(problemKinds)) items.set({ code, severity }, 0);
    for (const { code, severity } of problems) items.inc({ code, severity });
  }

  #takeWaiting(waiting: readonly WaitingWrites[]): void {
    const versions = this.#labelled(
      "patina_waiting_versions",
      "Versions that have arrived and wait for an earlier write.",
      ["cause"],
    );
    const seconds = this.#labelled(
      "patina_waiting_seconds",
      "How long the oldest of the waiting versions has waited.",
      ["cause"],
    );
    const nowMs = Date.now();
    for (const cause of ["version", "row", "schema", "migration"]) {
      const waits = waiting.filter((one) => one.cause === cause);
      versions.set(
        { cause },
        waits.reduce((sum, one) => sum + one.versions, 0),
      );
      seconds.set({ cause }, Math.max(0, nowMs - (waits[0]?.sinceMs ?? nowMs)) / 1000);
    }
  }

  #takeLag(lag: NodeStatus["lag"]): void {
    const seconds = this.#labelled(
      "patina_peer_lag_seconds",
      "Time from a version's commit on another node until it is applied here.",
      ["actor", "quantile"],
    );
    const behind = this.#labelled(
      "patina_peer_versions_behind",
      "Known versions of an actor that this node has not applied yet.",
      ["actor"],
    );
    for (const { actorId: actor, p50, p99, versionsBehind } of lag) {
      seconds.set({ actor, quantile: "0.5" }, p50);
      seconds.set({ actor, quantile: "0.99" }, p99);
      behind.set({ actor }, versionsBehind);
    }
  }

  #takeCatalog({ instances, checks, failure }: CatalogStatus): void {
    const all = this.#labelled(
      "patina_catalog_instances",
      "Service instances of the cluster by state.",
      ["state"],
    );
    for (const [state, count] of Object.entries(instances)) all.set({ state }, count);
    const own = this.#labelled("patina_catalog_checks", "Health checks of this node by status.", [
      "status",
    ]);
    for (const [status, count] of Object.entries(checks)) own.set({ status }, count);
    this.#set(
      "patina_catalog_failing",
      "1 if the service catalog cannot be read or written.",
      failure === null ? 0 : 1,
    );
  }

  #takeQueues(queues: NodeStatus["queues"]): void {
    const sizes = this.#labelled("patina_queue_size", "Entries in a queue.", ["queue"]);
    const bounds = this.#labelled("patina_queue_max", "Capacity of each queue, in entries.", [
      "queue",
    ]);
    for (const { name: queue, size, max } of queues) {
      sizes.set({ queue }, size);
      bounds.set({ queue }, max);
    }
  }

  /** Exports a component's own metric: a name ending in `_total` is a counter, any other a gauge. */
  #takeCounter(name: string, value: number): void {
    if (!nameForm.test(name) || !Number.isFinite(value)) return;
    const full = `patina_${name}`;
    if (!name.endsWith("_total")) {
      this.#set(full, helpOf(name), value);
      return;
    }
    let total = this.#totals.get(full);
    if (total === undefined) {
      const counter = new Counter({ name: full, help: helpOf(name), registers: [this.#registry] });
      total = { counter, last: 0 };
      this.#totals.set(full, total);
    }
    // A component that was restarted counts from 0 again.
    total.counter.inc(value >= total.last ? value - total.last : value);
    total.last = value;
  }

  #takeProcess(isScraped: boolean): void {
    const loop = this.#loop;
    // Sampling starts with the first scrape, so that a node that nobody monitors need not wake up for it.
    loop.enable();
    this.#set(
      "patina_event_loop_delay_p99_seconds",
      "Delay of the main event loop since the last scrape, 99th percentile.",
      lateSeconds(loop.percentile(99)),
      "max",
    );
    this.#set(
      "patina_event_loop_delay_max_seconds",
      "Longest delay of the main event loop since the last scrape.",
      lateSeconds(loop.max),
      "max",
    );
    if (isScraped) loop.reset();
    const { rss, heapUsed } = process.memoryUsage();
    this.#set(
      "patina_process_resident_bytes",
      "Memory of the main process and of API workers.",
      rss,
    );
    this.#set(
      "patina_process_heap_bytes",
      "JavaScript heap in use, of the main process and of API workers.",
      heapUsed,
    );
    const { user, system } = process.cpuUsage();
    this.#takeCounter("process_cpu_seconds_total", (user + system) / 1e6);
  }

  /** @param aggregator how the values of several processes are combined. */
  #set(name: string, help: string, value: number, aggregator: "sum" | "max" = "sum"): void {
    this.#gauge(name, help, aggregator).set(value);
  }

  #gauge(name: string, help: string, aggregator: "sum" | "max" = "sum"): Gauge {
    let gauge = this.#gauges.get(name);
    if (gauge === undefined) {
      gauge = new Gauge({ name, help, aggregator, registers: [this.#registry] });
      this.#gauges.set(name, gauge);
    }
    return gauge;
  }

  /** Returns the gauge after a reset, so that labels which are no longer reported disappear. */
  #labelled<T extends string>(name: string, help: string, labelNames: readonly T[]): Gauge<T> {
    const known = this.#registry.getSingleMetric(name) as Gauge<T> | undefined;
    known?.reset();
    return (
      known ??
      new Gauge({ name, help, labelNames: [...labelNames] as T[], registers: [this.#registry] })
    );
  }
}

/** A metric without a help text gets one derived from its name. */
function helpOf(name: string): string {
  const known = counterHelp[name];
  if (known !== undefined) return known;
  const text = name.replaceAll("_", " ");
  return `${(text[0] ?? "").toUpperCase()}${text.slice(1)}.`;
}

/** @param nanoseconds between two samples; anything beyond the sampling interval is delay. */
function lateSeconds(nanoseconds: number): number {
  return Math.max(0, nanoseconds / nanosecondsPerSecond - loopSampleMs / 1000);
}

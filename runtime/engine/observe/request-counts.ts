/**
 * Counts HTTP requests and their durations for the node's metrics. prom-client looks up each value by a string built from its
 * labels, which costs a twentieth of a small query. So they are counted here, and converted to its format at scrape time.
 */
import type { Metric, MetricValue, Registry } from "prom-client";

/** Histogram bounds in seconds, from a small query to when a person gives up. */
const bounds = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.5, 1, 5, 30];

interface Endpoint {
  readonly byStatus: Map<number, number>;
  /** The count in each bucket, not cumulative. The last bucket is above all bounds. */
  readonly byBound: number[];
  count: number;
  seconds: number;
}

type Values = (MetricValue<string> & { readonly metricName?: string })[];

export class RequestCounts {
  readonly #endpoints = new Map<string, Endpoint>();

  constructor(registry: Registry) {
    const add = (name: string, help: string, type: string, values: () => Values): void => {
      // This is all that a registry needs from a metric.
      const get = (): unknown => ({ name, help, type, aggregator: "sum", values: values() });
      registry.registerMetric({ name, get } as unknown as Metric);
    };
    add("patina_http_requests_total", "Requests answered.", "counter", () => this.#answered());
    const duration = "patina_http_request_duration_seconds";
    const help = "Time from the end of the request to the end of the response.";
    add(duration, help, "histogram", () => this.#durations(duration));
  }

  add(name: string, status: number, seconds: number): void {
    let endpoint = this.#endpoints.get(name);
    if (endpoint === undefined) {
      const byBound = Array.from({ length: bounds.length + 1 }, () => 0);
      endpoint = { byStatus: new Map(), byBound, count: 0, seconds: 0 };
      this.#endpoints.set(name, endpoint);
    }
    endpoint.byStatus.set(status, (endpoint.byStatus.get(status) ?? 0) + 1);
    let at = 0;
    while (at < bounds.length && seconds > (bounds[at] as number)) at++;
    (endpoint.byBound[at] as number)++;
    endpoint.count++;
    endpoint.seconds += seconds;
  }

  #answered(): Values {
    return [...this.#endpoints].flatMap(([endpoint, { byStatus }]) =>
      Array.from(byStatus, ([status, value]) => {
        return { labels: { endpoint, status: String(status) }, value };
      }),
    );
  }

  /** Prometheus buckets are cumulative. */
  #durations(name: string): Values {
    return [...this.#endpoints].flatMap(([endpoint, { byBound, count, seconds }]) => {
      let sum = 0;
      const buckets = byBound.map((value, i) => {
        const labels = { le: bounds[i] ?? "+Inf", endpoint };
        return { metricName: `${name}_bucket`, labels, value: (sum += value) };
      });
      const labels = { endpoint };
      return [
        ...buckets,
        { metricName: `${name}_sum`, labels, value: seconds },
        { metricName: `${name}_count`, labels, value: count },
      ];
    });
  }
}

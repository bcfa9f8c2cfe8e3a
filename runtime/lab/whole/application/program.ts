/** Helpers for the client programs of the simulator's built-in test application. They run on the simulated hosts. */
import { PatinaClient } from "../../../client/client.ts";
import { type Briefing, briefingVariable, reportMark } from "./briefing.ts";

type ClientOptions = Partial<ConstructorParameters<typeof PatinaClient>[0]>;

const briefing = JSON.parse(process.env[briefingVariable] as string) as Briefing;

export const host: Briefing["host"] = briefing.host;
/** What the judge has given to `Stage.start`. */
export const argument: unknown = briefing.argument;

export const consulUrl = "http://127.0.0.1:8500";
export const authorization: Readonly<Record<string, string>> = {
  authorization: `Bearer ${host.token}`,
};

/** The options of a `pg.Client` for this host's node. */
export const postgres = {
  host: "127.0.0.1",
  port: 5432,
  user: "app",
  database: "app",
  password: host.token as string,
};

/** Sends a report to the workload's judge (its checker), through standard output. */
// oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- callers name the type that their judge reads
export function report<Report>(value: Report): void {
  process.stdout.write(`${reportMark}${JSON.stringify(value)}\n`);
}

/** @param name the name of a host; this host by default */
export function apiUrl(name?: string): string {
  return `http://${name === undefined || name === host.name ? "127.0.0.1" : name}:8080`;
}

export function connect(options: ClientOptions = {}): PatinaClient {
  return new PatinaClient({ address: apiUrl(), token: host.token, ...options });
}

/** The API token of this host, or of one of the `peers`. */
export function tokenOf(name: string): string {
  return name === host.name ? host.token : (briefing.tokens[name] ?? "");
}

export function clientOf(name: string, options: ClientOptions = {}): PatinaClient {
  return connect({ address: apiUrl(name), token: tokenOf(name), ...options });
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => void setTimeout(resolve, ms));
}

/** A random integer from 0, and less than `bound`. */
export function below(bound: number): number {
  return Math.floor(Math.random() * bound);
}

export function pick<T>(list: readonly T[]): T {
  return list[below(list.length)] as T;
}

/** Does the work again and again, with uneven pauses, whether or not it fails. */
export async function repeat(everyMs: number, work: () => Promise<unknown>): Promise<never> {
  await sleep(below(everyMs));
  for (;;) {
    await work().catch(() => {});
    await sleep(everyMs * (0.75 + Math.random() / 2));
  }
}

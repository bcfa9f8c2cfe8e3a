/** The same requests to three nodes and to three servers of Consul. */
import { tmpdir } from "node:os";
import { formatCount } from "../../runtime/cli/common/format.ts";
import { until } from "../../runtime/lab/cluster/until.ts";
import { ConsulFleet, type Fleet, PatinaFleet, type Server } from "../catalog/fleets.ts";
import { type Comparison, timeOften } from "./timing.ts";

type Timed = Omit<Comparison, "peer" | "peerMs">;

const serviceSizes = [10, 1000];

/** Its address is never called. */
function register(server: Server, service: string, i: number): Promise<string> {
  const [Node, Address] = [`${service}-${i}`, `127.1.${i >> 7}.${1 + (i % 128)}`];
  return server.put("catalog/register", { Node, Address, Service: { Service: service, Port: 80 } });
}

async function ofService(server: Server, size: number): Promise<Timed[]> {
  const service = `of${size}`;
  for (let i = 0; i < size; i++) await register(server, service, i);
  const health = () => server.get(`health/service/${service}?passing`);
  await until("all instances", async () => JSON.parse((await health()).text).length === size);
  const lookUp = async (): Promise<void> => {
    if ((await server.addresses(service)).length === 0) throw new Error("DNS has no address");
  };
  let next = size;
  const input = `${formatCount(size)} instances`;
  const through = "Consul's API";
  return [
    { work: "list a service", through, input, ms: await timeOften(health) },
    { work: "look up a service", through: "DNS", input, ms: await timeOften(lookUp) },
    {
      work: "register an instance",
      through,
      input,
      ms: await timeOften(() => register(server, service, next++)),
    },
  ];
}

async function measure(fleet: Fleet): Promise<Timed[]> {
  try {
    await fleet.start();
    const all: Timed[] = [];
    for (const size of serviceSizes) all.push(...(await ofService(fleet.server(0), size)));
    return all;
  } finally {
    await fleet.dispose();
  }
}

/** @param program the installed `patina` */
export async function discoveryWork(program: string): Promise<Comparison[]> {
  const fleet = await PatinaFleet.make(tmpdir(), 3);
  fleet.cluster.launch = { program };
  const ours = await measure(fleet);
  const theirs = await measure(await ConsulFleet.make(tmpdir()));
  return ours.map((one, i) => ({ ...one, peer: "Consul", peerMs: (theirs[i] as Timed).ms }));
}

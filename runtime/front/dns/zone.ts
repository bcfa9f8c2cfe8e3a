/** Answers DNS queries from the catalog. It is authoritative for its domain, and forwards nothing. */
import type { Catalog } from "../../engine/catalog/catalog.ts";
import { isDnsName } from "../../engine/catalog/dns-names.ts";
import type { Meta, NodeRecord } from "../../engine/catalog/records.ts";
import { ServiceError } from "../../engine/service/node-service.ts";
import { NameIndex } from "./name-index.ts";
import { parseName } from "./names.ts";
import {
  addressesOf,
  aliasTo,
  type Answered,
  encodeRecord,
  ipOf,
  joined,
  rcodes,
  readQuery,
  recordData,
  type Query,
  type RecordData,
  type Reply,
  writeReply,
} from "./packets.ts";
import { ServiceRecords } from "./service-records.ts";
import { StillReading } from "./still-reading.ts";

const maxTextBytes = 255;
const maxAliases = 8;
/** The most queries that may wait at once for the catalog to be read. */
const maxWaiting = 1024;
/** How long a query waits for the node to get a complete copy: well below the timeouts of resolvers. */
const holdMs = 500;

export class Zone {
  readonly #catalog: Catalog;
  readonly #isReady: () => boolean;
  readonly #services: ServiceRecords;
  readonly #names: NameIndex;
  readonly #soaData: object;
  readonly #soa: Buffer;
  #waiting = 0;

  /** @param isReady false while the node may take running members for dead, or lack their latest rows */
  constructor(catalog: Catalog, isReady: () => boolean) {
    this.#catalog = catalog;
    this.#isReady = isReady;
    this.#services = new ServiceRecords(catalog);
    this.#names = new NameIndex(catalog.state);
    const { domain, ttlSeconds: ttl } = catalog.config.dns;
    // No server copies this zone, so only `minimum` matters: absence is never cached.
    const timers = { serial: 1, refresh: 3600, retry: 600, expire: 86_400, minimum: 0 };
    const data = { mname: `ns.${domain}`, rname: `hostmaster.${domain}`, ...timers };
    this.#soaData = data;
    this.#soa = encodeRecord({ name: domain, type: "SOA", ttl, data });
  }

  /** Null if the message gets no reply. A promise only while much must be read, as for the first query of a large service. */
  reply(message: Buffer, isTcp: boolean): Buffer | null | Promise<Buffer> {
    const query = readQuery(message, isTcp);
    if (query === null) return null;
    if (query.rcode !== rcodes.ok) return writeReply(query, query);
    // Beyond the limit a query does not wait, but it still fails if the catalog may not be read yet.
    const readable = this.#catalog.whenReadable(this.#waiting < maxWaiting ? holdMs : 0);
    return readable === null ? this.#replyTo(query) : this.#replyAfter(readable, query);
  }

  async #replyAfter(readable: Promise<void>, query: Query): Promise<Buffer> {
    this.#waiting++;
    try {
      await readable;
    } catch {
      return writeReply(query, { rcode: rcodes.serverFailure });
    } finally {
      this.#waiting--;
    }
    return await this.#replyTo(query);
  }

  #replyTo(query: Query): Buffer | Promise<Buffer> {
    try {
      return this.#written(query);
    } catch (error) {
      if (!(error instanceof StillReading || error instanceof ServiceError)) throw error;
      // The resolver then asks its next server.
      if (!(error instanceof StillReading) || this.#waiting >= maxWaiting)
        return writeReply(query, { rcode: rcodes.serverFailure });
      this.#waiting++;
      return error.done.then(() => {
        this.#waiting--;
        return this.#replyTo(query);
      });
    }
  }

  #written(query: Query): Buffer {
    const { name, type } = query;
    if (type === "A" || type === "AAAA") return writeReply(query, this.#followed(name, type));
    const reply = this.#answer(name, type);
    return writeReply(query, { ...reply, answers: this.#withGlue(reply.answers ?? []) });
  }

  close(): void {
    this.#names.close();
  }

  /**
   * Follows a CNAME within the domain (RFC 1034, 4.3.2), which stub resolvers and forwarders do not do themselves.
   * The last name decides the reply's code (RFC 6604).
   */
  #followed(name: string, type: string): Reply {
    const names = [name];
    const aliases: Answered[] = [];
    for (let reply = this.#answer(name, type); ; ) {
      const rest = Iterator.from(reply.answers ?? []);
      const { value: first } = rest.next();
      if (first?.alias === undefined)
        return { ...reply, aliases, answers: first === undefined ? [] : joined([first], rest) };
      aliases.push(first);
      reply = this.#answer(first.alias, type);
      const isEndless = names.includes(first.alias) || names.length > maxAliases;
      if (isEndless || reply.soa === undefined) return { rcode: rcodes.ok, aliases };
      names.push(first.alias);
    }
  }

  /** Adds the addresses of targets within the domain. */
  *#withGlue(answers: Iterable<Answered>): Generator<Answered> {
    const seen = new Set<string>();
    for (const answer of answers) {
      const target = answer.target?.toLowerCase();
      if (target === undefined || seen.has(target)) yield answer;
      else {
        seen.add(target);
        yield { ...answer, glue: this.#address(target, "A") ?? this.#address(target, "AAAA") };
      }
    }
  }

  #address(name: string, type: string): RecordData | null {
    const [first] = this.#answer(name, type).answers ?? [];
    return first === undefined || first.alias !== undefined ? null : first.data;
  }

  #answer(name: string, type: string): Reply {
    const { datacenter, dns } = this.#catalog.config;
    const asked = parseName(name, dns.domain, datacenter);
    switch (asked.type) {
      case "foreign":
        return { rcode: rcodes.serverFailure };
      case "missing":
        return this.#found(null);
      case "branch":
        return this.#found([]);
      case "apex":
        return this.#found(this.#apex(type));
      case "server":
        return this.#found(this.#host(this.#catalog.registry.self.address, type));
      case "service": {
        // `_TAG` is above the `_NAME._TAG` of every service.
        const isBranch =
          asked.tag === null && name.startsWith(`${asked.service}.`) && name.startsWith("_");
        return this.#found(this.#services.answers(asked, type) ?? (isBranch ? [] : null));
      }
      case "address":
        return this.#found(this.#host(ipOf(asked.hex), type));
      case "node": {
        const node = this.#names.node(asked.node);
        if (node === "parent") return this.#found([]);
        return this.#found(
          node === undefined
            ? null
            : [...this.#texts(node, type), ...this.#host(node.address, type, node.taggedAddresses)],
        );
      }
      case "reverse": {
        const owner = this.#names.ownerOf(asked.hex);
        const target =
          owner === undefined ? "" : `${owner.name}.${owner.kind}.${datacenter}.${dns.domain}`;
        // The reverse zones are not ours, so these replies have no SOA.
        if (!isDnsName(target)) return { rcode: rcodes.noSuchName };
        return {
          rcode: rcodes.ok,
          answers: type === "PTR" || type === "ANY" ? [this.#record("PTR", target)] : [],
        };
      }
    }
  }

  /** @param answers null if there is no such name */
  #found(answers: Iterable<Answered> | null): Reply {
    if (answers !== null) return { rcode: rcodes.ok, answers, soa: this.#soa };
    // A failure sends the resolver to its next server; a denial would end its search.
    return this.#isReady()
      ? { rcode: rcodes.noSuchName, soa: this.#soa }
      : { rcode: rcodes.serverFailure };
  }

  #apex(type: string): Answered[] {
    if (type === "SOA" || type === "ANY") return [this.#record("SOA", this.#soaData)];
    const { registry, config } = this.#catalog;
    const self = `${registry.self.name}.node.${config.datacenter}.${config.dns.domain}`;
    return type === "NS" && isDnsName(self) ? [{ ...this.#record("NS", self), target: self }] : [];
  }

  #host(host: string, type: string, tagged: Meta = {}): Answered[] {
    const ttl = this.#catalog.config.dns.ttlSeconds;
    const addresses = addressesOf(host, (tag) => tagged[tag], ttl);
    const name = host.replace(/\.$/, "");
    if (addresses.size === 0) return type !== "TXT" && isDnsName(name) ? [aliasTo(name, ttl)] : [];
    return [...addresses].flatMap(([own, data]) =>
      type === "ANY" || type === own ? { data } : [],
    );
  }

  #texts({ meta }: NodeRecord, type: string): Answered[] {
    if (type !== "TXT" && type !== "ANY") return [];
    return Object.entries(meta).flatMap(([key, value]) => {
      const text = Buffer.from(`${key}=${value}`);
      const parts = Array.from({ length: Math.ceil(text.length / maxTextBytes) }, (_, i) =>
        text.subarray(i * maxTextBytes, (i + 1) * maxTextBytes),
      );
      // A record's length has 16 bits.
      return text.length + parts.length > 0xffff ? [] : this.#record("TXT", parts);
    });
  }

  #record(type: string, data: unknown): Answered {
    return { data: recordData(type, this.#catalog.config.dns.ttlSeconds, data) };
  }
}

/** A small server that answers as stores do on bad days: what becomes of it, and that no secret is told. */
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { loadConfig } from "../../../../../runtime/engine/config/load-config.ts";
import { s3Place } from "../../../../../runtime/engine/backup/s3-place.ts";
import { S3Target } from "../../../../../runtime/engine/backup/s3-target.ts";

const name = "20261224T140311Z-3f9c2a1b-0001";
const env = { AWS_ACCESS_KEY_ID: "key-in-use", AWS_SECRET_ACCESS_KEY: "never-told" };
const limits = { attempts: 3, pauseMs: 1, waitMs: 300, bytesPerSecond: 1e9 };

type Handler = (request: IncomingMessage, response: ServerResponse, body: Buffer) => void;

let stop = (): void => {};
afterEach(() => stop());

/** @param handlers one for each request, the last for all further ones. */
async function storeWith(
  ...handlers: Handler[]
): Promise<{ target: S3Target; impatient: S3Target; asked: string[]; told: string[] }> {
  const told: string[] = [];
  const asked: string[] = [];
  const server = createServer((request, response) => {
    const handler = handlers[Math.min(asked.length, handlers.length - 1)] as Handler;
    asked.push(`${request.method} ${request.url}`);
    const pieces: Buffer[] = [];
    request.on("data", (piece: Buffer) => pieces.push(piece));
    request.on("end", () => handler(request, response, Buffer.concat(pieces)));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  stop = () => {
    server.closeAllConnections();
    server.close();
  };
  const { port } = server.address() as AddressInfo;
  const place = s3Place(`s3://keep/a%20b?endpoint=http://127.0.0.1:${port}`, env, null);
  const impatient = new S3Target(place, limits, (why) => told.push(why));
  return { target: new S3Target(place, { ...limits, waitMs: 600_000 }), impatient, asked, told };
}

const refuse =
  (status: number, code: string, region?: string): Handler =>
  (_, response) =>
    response
      .writeHead(status, region === undefined ? {} : { "x-amz-bucket-region": region })
      .end(`<Error><Code>${code}</Code><Message>key-in-use never-told</Message></Error>`);

async function failureOf(act: Promise<unknown>): Promise<string> {
  const error = await act.then(
    () => new Error("it went well"),
    (failure: unknown) => failure as Error,
  );
  expect(`${error.message}${error.stack}`).not.toMatch(/never-told|key-in-use/);
  return error.message;
}

describe("an S3 store", () => {
  test("is retried after a transient error, without reporting a failure", async () => {
    const { target, asked } = await storeWith(
      refuse(503, "SlowDown"),
      (request) => request.socket.destroy(),
      (_, response) => response.end("content"),
    );
    expect((await target.read("packs", name, 0, 7)).toString()).toBe("content");
    expect(asked).toEqual(Array.from({ length: 3 }, () => `GET /keep/a%20b/packs/${name}`));
  });

  test.each([
    [refuse(500, "InternalError"), "the store is unavailable (InternalError, status 500)", 3],
    [
      refuse(403, "AccessDenied"),
      "refused the request (AccessDenied, status 403): check the credentials",
      1,
    ],
    [refuse(403, "RequestTimeTooSkewed"), "correct this machine's clock", 1],
    [refuse(404, "NoSuchBucket"), "create the bucket, or specify another", 1],
    [refuse(301, "PermanentRedirect"), "name its region", 1],
    [refuse(400, "ExpiredToken"), "credentials have expired; renew them", 1],
    [refuse(400, "TokenRefreshRequired"), "credentials have expired; renew them", 1],
    [refuse(400, "InvalidToken"), "check AWS_SESSION_TOKEN", 1],
    [refuse(403, "InvalidAccessKeyId"), "does not know the access key", 1],
    [refuse(403, "SignatureDoesNotMatch"), "check the secret access key", 1],
    [refuse(403, "InvalidObjectState"), "the file is archived", 1],
    [refuse(400, "KMS.DisabledException"), "(KMS.DisabledException, status 400): check that", 1],
    [refuse(507, "XMinioStorageFull"), "the store is full", 1],
    [refuse(501, "NotImplemented"), "does not implement a part of the S3 API", 1],
    [refuse(400, "RequestTimeout"), "(RequestTimeout, status 400); gave up after 3", 3],
    [refuse(400, "IncompleteBody"), "gave up after 3", 3],
    [refuse(400, "BadDigest"), "gave up after 3", 3],
    [refuse(400, "KMS.ThrottlingException"), "gave up after 3", 3],
    [refuse(409, "OperationAborted"), "gave up after 3", 3],
    [refuse(301, "PermanentRedirect", "eu-west-1"), "?region=eu-west-1", 2],
    [refuse(400, "AuthorizationHeaderMalformed", "eu-west-1"), "?region=eu-west-1", 2],
    [refuse(403, "AccessDenied", "eu-west-1"), "check the credentials", 1],
    [
      ((_, response) => response.end("x".repeat(100))) satisfies Handler,
      "more data than requested",
      3,
    ],
    [
      ((_, response) => {
        response.writeHead(206, { "content-length": 7 }).write("con", () => response.destroy());
      }) satisfies Handler,
      "the store cannot be reached",
      3,
    ],
  ] as const)("reports its errors %#", async (handler, message, times) => {
    const { target, asked } = await storeWith(handler as Handler);
    expect(await failureOf(target.read("packs", name, 0, 7))).toContain(message);
    expect(asked).toHaveLength(times);
  });

  test("that stalls times out in every kind of request, whatever the expected size", async () => {
    const { impatient: target, told } = await storeWith((request, response) => {
      if (request.headers.range !== undefined) response.writeHead(206).write("con");
    });
    const failures = [
      target.list("packs"),
      // By its size alone, this one could take 100 s.
      target.read("packs", name, 0, 1e11),
      target.write("packs", name, Buffer.alloc(200_000)),
      target.remove("packs", name),
    ].map(failureOf);
    for (const failure of await Promise.all(failures)) {
      expect(failure).toContain("timed out; gave up after 3 attempts");
    }
    // Retries are counted at the client: a request may time out before the server has seen it.
    expect(told).toHaveLength(8);
  });

  test("that is slow but steady is waited for", async () => {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    const topic = "http.client.response.finish";
    let send = (): void => {};
    const { impatient: target, asked } = await storeWith((_, response) => {
      let left = 7;
      send = () => void (left > 0 && response[--left > 0 ? "write" : "end"]("x"));
      send();
    });
    // Time passes only once the client has taken a byte: 60 ms for each, and more than `waitMs` in all.
    const pace = (message: unknown): void => {
      (message as { response: IncomingMessage }).response.on("data", () => {
        vi.advanceTimersByTime(60);
        send();
      });
    };
    subscribe(topic, pace);
    onTestFinished(() => {
      unsubscribe(topic, pace);
      vi.useRealTimers();
    });
    expect([(await target.read("packs", name, 0, 7)).length, asked.length]).toEqual([7, 1]);
  });

  test.each([
    refuse(301, "PermanentRedirect", "eu-west-1"),
    refuse(400, "AuthorizationHeaderMalformed</Code><Region>eu-west-1</Region><Code>"),
  ])("is asked in the region that it names, from then on %#", async (elsewhere) => {
    const { target, asked } = await storeWith((request, response, body) => {
      if (request.headers.authorization?.includes("/eu-west-1/s3/")) response.end("content");
      else elsewhere(request, response, body);
    });
    for (let i = 0; i < 2; i++) expect(await target.read("packs", name, 0, 7)).toHaveLength(7);
    expect(asked).toHaveLength(3);
  });

  test("that answers a range with 200 is believed only if it names that range", async () => {
    const sends =
      (range?: string): Handler =>
      (_, response) =>
        response.writeHead(200, range === undefined ? {} : { "content-range": range }).end("ten");
    const { target } = await storeWith(sends("bytes 3-5/7"), sends("bytes 0-2/7"), sends());
    const read = () => target.read("packs", name, 3, 3);
    expect(String(await read())).toBe("ten");
    expect(await failureOf(read())).toContain("does not support range requests");
    expect(await failureOf(read())).toContain("does not support range requests");
  });

  test("returns no bytes for a range past the end of a file", async () => {
    const { target } = await storeWith(refuse(416, "InvalidRange"));
    expect(await target.read("packs", name, 9, 1)).toHaveLength(0);
  });

  test.each(["<html>Welcome</html>", "", "<ListBucketResult><Contents><Key>backups/"])(
    "that answers %j is not an S3 store",
    async (text) => {
      const { target } = await storeWith((_, response) => response.end(text));
      expect(await failureOf(target.list("backups"))).toContain("the endpoint is not an S3 store");
    },
  );

  test("lists page by page, and skips unrelated objects", async () => {
    const entry = (key: string, bytes: number): string =>
      `<Contents><Key>a b/packs/${key}</Key><Size>${bytes}</Size></Contents>`;
    const page = (entries: string, next: string): string =>
      `<?xml version="1.0"?><ListBucketResult xmlns="x">${entries}${next}</ListBucketResult>`;
    const more =
      "<IsTruncated>true</IsTruncated><NextContinuationToken>a&amp;b=</NextContinuationToken>";
    const { target, asked } = await storeWith(
      (_, response) => response.end(page(entry("notes.txt", 1) + entry(name, 12), more)),
      (_, response) => response.end(page(entry(name.replace("0001", "0002"), 13), "")),
    );
    expect((await target.list("packs")).map(({ bytes }) => bytes)).toEqual([12, 13]);
    expect(asked[1]).toContain("continuation-token=a%26b%3D");
  });

  test("receives a signed digest of each upload", async () => {
    const { target } = await storeWith((request, response, body) => {
      const { authorization = "", "x-amz-content-sha256": sum } = request.headers;
      const isRight =
        body.toString() === "hello" &&
        sum === "2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824" &&
        request.headers["content-md5"] === "XUFAKrxLKna5cZ2REBfFkg==" &&
        authorization.startsWith("AWS4-HMAC-SHA256 Credential=key-in-use/");
      response.writeHead(isRight ? 200 : 400).end();
    });
    await target.write("packs", name, Buffer.from("hello"));
  });
});

describe("the address of a bucket", () => {
  const urlOf = (address: string, more: NodeJS.ProcessEnv = {}): string =>
    s3Place(address, { ...env, ...more }, null).url.href;

  test("gets the same defaults as in other S3 tools", () => {
    expect(urlOf("s3://keep/a")).toBe("https://keep.s3.us-east-1.amazonaws.com/a/");
    expect(urlOf("s3://keep", { AWS_REGION: "eu-west-1" })).toBe(
      "https://keep.s3.eu-west-1.amazonaws.com/",
    );
    expect(urlOf("s3://keep.it/a/?region=x-1")).toBe("https://s3.x-1.amazonaws.com/keep.it/a/");
    const own = { AWS_ENDPOINT_URL: "http://10.0.0.1:9000" };
    expect(urlOf("s3://keep/a", own)).toBe("http://10.0.0.1:9000/keep/a/");
    expect(urlOf("s3://keep/a?style=host&endpoint=https://s3.example.org")).toBe(
      "https://keep.s3.example.org/a/",
    );
  });

  test.each([
    ["s3://keep?region=cn-north-1", "https://keep.s3.cn-north-1.amazonaws.com.cn/"],
    ["s3://db_backups/a", "https://s3.us-east-1.amazonaws.com/db_backups/a/"],
    ["s3://OldBucket", "https://s3.us-east-1.amazonaws.com/OldBucket/"],
    ["s3://keep/100%", "https://keep.s3.us-east-1.amazonaws.com/100%25/"],
    ["s3://keep/100%25", "https://keep.s3.us-east-1.amazonaws.com/100%25/"],
    ["s3://keep/%ff é/?region=x-1", "https://keep.s3.x-1.amazonaws.com/%25ff%20%C3%A9/"],
  ])("%s is %s", (address, url) => {
    expect(urlOf(address)).toBe(url);
  });

  test("moves with its region, which must be a name", () => {
    const { bucketUrl } = s3Place("s3://keep/a", env, null).inRegion("eu-west-1");
    expect(bucketUrl.href).toBe("https://keep.s3.eu-west-1.amazonaws.com/");
    expect(() => urlOf("s3://keep?region=EU (Ireland)")).toThrow("region is not valid");
  });

  test.each([
    ["https://someone:never-told@keep/a", "must be a folder or s3://BUCKET/PREFIX"],
    ["s3://someone:never-told@keep/a", "must not contain credentials"],
    ["s3://keep?secret=never-told", "has an unknown option"],
    ["s3://", "must be s3://BUCKET/PREFIX"],
    ["s3://keep?endpoint=ftp://x", "has an endpoint that is not an http(s) URL"],
  ])("that cannot be used is refused without being shown: %#", (address, message) => {
    const set = [`backup.target=${address}`];
    const load = () => loadConfig({ file: null, set, env: {}, cwd: "/", usualFiles: [] });
    expect(load).toThrow(message);
    expect(load).not.toThrow(/never-told/);
  });

  test("needs credentials", () => {
    const nobody = { HOME: "/nowhere", AWS_SHARED_CREDENTIALS_FILE: "/nowhere/credentials" };
    expect(() => s3Place("s3://keep", nobody, null)).toThrow(
      /could not read credentials file .*: ENOENT/,
    );
  });
});

import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import { createServer as createHttp2Server } from "node:http2";
import { createServer as createHttpsServer } from "node:https";
import { type AddressInfo, createServer as createTcpServer, type Server } from "node:net";
import { join } from "node:path";
import { buffer, text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { runProbe } from "../../../../../../runtime/engine/catalog/checks/probes.ts";
import { Fields } from "../../../../../../runtime/engine/catalog/definitions/fields.ts";
import { loneCheckOf } from "../../../../../../runtime/engine/catalog/definitions/parse.ts";
import {
  makeAuthority,
  makeNodeCertificate,
} from "../../../../../../runtime/engine/security/certificates.ts";
import { testFolder } from "../../../../../support/folders.ts";
import { needsUnix } from "../../../../../support/needs.ts";

async function listening(server: Server) {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function probe(definition: object) {
  const check = loneCheckOf(
    new Fields({ name: "c", interval: "1s", timeout: "1m", ...definition }, "check"),
    null,
  );
  return runProbe(check.probe as never, new AbortController().signal);
}

const answer: RequestListener = (request, response) => {
  const { url = "", method, headers } = request;
  if (url === "/hang") return;
  if (url === "/endless") {
    const more = (error?: Error | null): unknown => error ?? response.write("x".repeat(1000), more);
    more();
  } else if (url.startsWith("/to/"))
    response.writeHead(302, { location: decodeURIComponent(url.slice(4)) || url }).end();
  else
    void text(request).then((body) =>
      response
        .writeHead(parseInt(url.slice(1)))
        .end(`${method} ${headers.host} ${headers.authorization} ${body}`),
    );
};

test("an HTTP check goes by the status code, and bounds time, output and redirects", async () => {
  const [one, other] = [
    await listening(createServer(answer)),
    await listening(createServer(answer)),
  ];
  const http = (path: string, more = {}) => probe({ http: `http://${one}${path}`, ...more });
  expect(
    await http("/200?key=secret", {
      method: "POST",
      body: "hi",
      header: { Host: ["web"], Authorization: ["a"] },
    }),
  ).toEqual({
    status: "passing",
    output: `HTTP POST http://${one}/200: 200 OK Output: POST web a hi`,
  });
  const statuses = await Promise.all([
    http("/429"),
    http("/500"),
    http("/to/%2F204"),
    http("/to/%2F204", { disable_redirects: true }),
  ]);
  expect(statuses.map(({ status }) => status)).toEqual([
    "warning",
    "critical",
    "passing",
    "critical",
  ]);
  const away = await http(`/to/${encodeURIComponent(`http://${other}/200`)}`, {
    header: { Authorization: ["a"] },
  });
  expect(away.output).toContain(`GET ${other} undefined`);
  expect((await http("/to/")).output).toContain("stopped after 10 redirects");
  expect((await http("/endless")).output).toMatch(/Output: x{4096}$/);
  expect(await http("/hang", { timeout: "20ms" })).toEqual({
    status: "critical",
    output: expect.stringContaining("timed out after 20 ms"),
  });
});

test.each([
  ["lines that end in LF", "\nA: b\n\nok\n"],
  ["no headers", "\n\n"],
  ["20 KB of headers", `\r\nA: ${"b".repeat(20_000)}\r\n\r\n`],
  ["a repeated length", "\r\nContent-Length: 2\r\nContent-Length: 2\r\n\r\nok"],
  ["a length and chunks", "\r\nContent-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"],
  ["a damaged chunk", "\r\nTransfer-Encoding: chunked\r\n\r\nok\r\n"],
  ["a folded header", "\r\nA: b\r\n c\r\n\r\n"],
  ["a space before a colon", "\r\nA : b\r\n\r\n"],
  ["a short body", "\r\nContent-Length: 44\r\n\r\nok"],
  ["a long body", "\r\nContent-Length: 1\r\n\r\nok\r\n"],
  ["a body that stays open", "\r\n\r\n…"],
])("the status code decides in a response with %s", async (_, rest) => {
  const server = createTcpServer((socket) => {
    socket
      .on("error", () => {})
      .once("data", (request) => {
        socket.write(`HTTP/1.1 ${request.toString().slice(5, 8)} X${rest}`);
        if (!rest.endsWith("…")) socket.end();
      });
  });
  const target = await listening(server);
  expect(
    await Promise.all([200, 503].map((code) => probe({ http: `http://${target}/${code}` }))),
  ).toEqual([
    { status: "passing", output: expect.stringContaining("200 X") },
    { status: "critical", output: expect.stringContaining("503 X") },
  ]);
});

test("a check's headers and body follow a redirect only within their origin", async () => {
  const serve = () =>
    createServer(async (request, response) => {
      const [to, body] = [request.url?.split("/to/")[1], await text(request)];
      if (to !== undefined) response.writeHead(307, { location: decodeURIComponent(to) });
      response.end(JSON.stringify([request.headersDistinct["a"], body]));
    });
  const [own, other] = [await listening(serve()), await listening(serve())];
  const sentTo = async (target: string): Promise<string> => {
    const http = `http://${own}/to/${encodeURIComponent(`http://${target}/`)}`;
    return (await probe({ http, method: "POST", header: { A: ["1", "2"] }, body: "b" })).output;
  };
  expect(await sentTo(own)).toContain('[["1","2"],"b"]');
  expect(await sentTo(other)).toContain('[null,""]');
});

test("HTTPS and TCP checks verify the certificate unless they are told not to", async () => {
  const nowMs = Date.now();
  const authority = await makeAuthority({ cluster: "c", nowMs });
  const server = createHttpsServer(
    await makeNodeCertificate({ authority, name: "n", hosts: ["127.0.0.1"], nowMs }),
    answer,
  );
  const target = await listening(server);
  const http = `https://${target}/200`;
  const all = [
    { http },
    { http, tls_skip_verify: true },
    { tcp: target },
    { tcp: target, tcp_use_tls: true },
  ];
  expect((await Promise.all(all.map(probe))).map(({ status }) => status)).toEqual([
    "critical",
    "passing",
    "passing",
    "critical",
  ]);
  expect((await probe({ http })).output).toContain("install its authority on this host");
  const plain = await listening(createServer(answer));
  expect((await probe({ http: `https://${plain}/200` })).output).toContain("TLS on this port");
  await once(server.close(), "close");
  expect((await probe({ tcp: target })).output).toContain("ECONNREFUSED");
});

test("a gRPC check passes if the service is SERVING", async () => {
  const server = createHttp2Server((request, response) => {
    void buffer(request).then((frame) => {
      const serving = { "": 1, down: 2 }[frame.subarray(7).toString()];
      if (serving === undefined) return response.writeHead(200, { "grpc-status": "5" }).end();
      response.addTrailers({ "grpc-status": "0" });
      return response.end(Buffer.from([0, 0, 0, 0, 2, 8, serving]));
    });
  });
  const target = await listening(server);
  const results = await Promise.all(
    ["", "/down", "/unknown"].map((service) => probe({ grpc: target + service })),
  );
  expect(results.map(({ status, output }) => `${status} ${output.split(": ")[1]}`)).toEqual([
    "passing SERVING",
    "critical NOT_SERVING",
    "critical grpc-status 5",
  ]);
  expect((await probe({ grpc: await listening(createServer(answer)) })).status).toBe("critical");
});

test("a script goes by its exit code, and is killed at its timeout", needsUnix, async () => {
  const sh = (line: string, more = {}) => probe({ args: ["sh", "-c", line], ...more });
  expect(await sh("echo ok")).toEqual({ status: "passing", output: "ok\n" });
  expect([(await sh("exit 1")).status, (await sh("exit 2")).status]).toEqual([
    "warning",
    "critical",
  ]);
  expect((await sh("yes", { timeout: "50ms" })).output).toContain("timed out");
  await expect
    .poll(async () => (await sh("echo begun; sleep 60", { timeout: "300ms" })).output)
    .toContain("ms\nbegun");
  expect((await probe({ args: ["no-such-program"], timeout: "1s" })).output).toContain("ENOENT");
});

test("a script that does not start says what to change", needsUnix, async () => {
  const script = (name: string, contents: string, mode: number): string => {
    const path = join(testFolder(), name);
    writeFileSync(path, contents, { mode });
    return path;
  };
  const outputOf = async (program: string) => (await probe({ args: [program] })).output;
  expect(await outputOf(script("crlf", "#!/bin/sh\r\n", 0o755))).toContain("Windows line endings");
  expect(await outputOf(script("closed", "#!/bin/sh\n", 0o644))).toContain("check its mode");
  expect(await outputOf("pgrep nginx")).toContain("each argument");
  expect(await outputOf("/no/such/program")).toContain("no such program");
});

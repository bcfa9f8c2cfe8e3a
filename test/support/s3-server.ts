/** A real S3 store on loopback: SeaweedFS, a single program (of conda-forge, `seaweedfs`), where it is in the PATH. */
import { spawn } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { AwsClient } from "aws4fetch";
import { freePorts } from "../../runtime/lab/cluster/free-ports.ts";

const program = "weed";

export interface S3Server {
  /** For `backup.target`. */
  readonly address: string;
  /** As AWS's tools read them from a file. */
  readonly credentialsFile: string;
  readonly env: NodeJS.ProcessEnv;
  stop(): void;
}

const [accessKeyId, secretAccessKey] = ["patina", "a secret that nobody is told"];
const startMs = 60_000;

/** With an empty bucket. @param dir is made */
export async function startS3Server(dir: string): Promise<S3Server> {
  mkdirSync(dir, { recursive: true });
  const credentialsFile = join(dir, "credentials");
  writeFileSync(
    credentialsFile,
    `[default]\naws_access_key_id = ${accessKeyId}\naws_secret_access_key = ${secretAccessKey}\n`,
  );
  const config = join(dir, "s3.json");
  const credentials = [{ accessKey: accessKeyId, secretKey: secretAccessKey }];
  const actions = ["Admin", "Read", "Write", "List"];
  writeFileSync(config, JSON.stringify({ identities: [{ name: "test", credentials, actions }] }));
  const parts = ["master", "volume", "filer", "s3"];
  const ports = await freePorts(parts.length * 2);
  const flags = parts.flatMap((part, i) => [
    `-${part}.port=${ports[2 * i]}`,
    `-${part}.port.grpc=${ports[2 * i + 1]}`,
  ]);
  const at = "127.0.0.1";
  const words = [
    `-dir=${dir}`,
    `-ip=${at}`,
    `-ip.bind=${at}`,
    "-filer",
    "-s3",
    `-s3.config=${config}`,
  ];
  const child = spawn(program, ["server", ...words, ...flags], { cwd: dir, stdio: "ignore" });
  const endpoint = `http://${at}:${ports[6]}`;
  const client = new AwsClient({ accessKeyId, secretAccessKey, service: "s3", retries: 0 });
  const untilMs = performance.now() + startMs;
  while (performance.now() < untilMs && child.exitCode === null) {
    const made = await client.fetch(`${endpoint}/keep`, { method: "PUT" }).catch(() => null);
    if (made?.ok === true) {
      const env = { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey };
      const address = `s3://keep/payments?endpoint=${endpoint}`;
      return { address, credentialsFile, env, stop: () => child.kill("SIGKILL") };
    }
    await sleep(200);
  }
  child.kill("SIGKILL");
  throw new Error("the S3 server did not start");
}

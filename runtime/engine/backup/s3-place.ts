/**
 * Parses a bucket's location and finds its credentials, following the conventions of S3 tools:
 * `s3://BUCKET/PREFIX?endpoint=URL&region=REGION&style=path`, with AWS_* environment variables for what is left out.
 */
import { readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { isEndpoint, whyNotS3 } from "../config/backup-place.ts";
import { BackupError } from "./target.ts";

export interface S3Place {
  /** The bucket's location, as shown in messages. */
  readonly place: string;
  /** The base URL of all objects; ends with a slash. */
  readonly url: URL;
  readonly bucketUrl: URL;
  /** The key prefix in the bucket: empty, or ending with a slash. */
  readonly prefix: string;
  readonly region: string;
  readonly credentials: S3Credentials;
  /** Returns the location of the same bucket in another region, for when the store redirects there. */
  readonly inRegion: (region: string) => S3Place;
}

export interface S3Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

/** @param credentialsFile a file in the format of `~/.aws/credentials`; null: use the environment. @throws BackupError */
export function s3Place(
  target: string,
  env: NodeJS.ProcessEnv,
  credentialsFile: string | null,
): S3Place {
  const why = whyNotS3(target);
  if (why !== null) throw new BackupError("refused", `the backup target ${why}`);
  const url = new URL(target);
  const option = (key: string, ...names: readonly string[]): string | undefined =>
    url.searchParams.get(key) ?? names.map((name) => env[name]).find((text) => text);
  const bucket = url.host;
  const region = option("region", "AWS_REGION", "AWS_DEFAULT_REGION") ?? "us-east-1";
  const givenEndpoint = option("endpoint", "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL");
  if (givenEndpoint !== undefined && !isEndpoint(givenEndpoint)) {
    throw new BackupError("refused", "AWS_ENDPOINT_URL is not an http(s) URL");
  }
  if (givenEndpoint === undefined && !/^[a-z0-9-]+$/i.test(region)) {
    throw new BackupError("refused", "the S3 region is not valid; write a name such as eu-west-1");
  }
  // Self-hosted stores rarely have a host name per bucket, and certificates do not cover bucket names with dots.
  const usual = givenEndpoint === undefined && hostLabel.test(bucket) ? "host" : "path";
  const prefix = prefixOf(target, url).replace(/^\/+|\/+$/g, "");
  const within = prefix === "" ? "" : `${prefix}/`;
  const known = {
    place: `s3://${bucket}/${within}`.replace(/\/$/, ""),
    prefix: within,
    credentials: credentialsOf(env, credentialsFile),
  };
  const inRegion = (name: string): S3Place => {
    const domain = name.startsWith("cn-") ? "amazonaws.com.cn" : "amazonaws.com";
    const bucketUrl = new URL(givenEndpoint ?? `https://s3.${name}.${domain}`);
    const folder = bucketUrl.pathname.replace(/\/*$/, "/");
    if ((option("style") ?? usual) === "host") {
      bucketUrl.host = `${bucket}.${bucketUrl.host}`;
      bucketUrl.pathname = folder;
    } else bucketUrl.pathname = `${folder}${bucket}/`;
    const full = new URL(bucketUrl);
    full.pathname += within.split("/").map(encodeURIComponent).join("/");
    return { ...known, url: full, bucketUrl, region: name, inRegion };
  };
  return inRegion(region);
}

const hostLabel = /^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$/;

/** A prefix that is not valid percent-encoding, such as `100%`, is taken as written. */
function prefixOf(target: string, { pathname }: URL): string {
  try {
    return decodeURIComponent(pathname);
  } catch {
    return target.replace(/^s3:\/\/[^/]*|[?#].*/gis, "");
  }
}

function credentialsOf(env: NodeJS.ProcessEnv, file: string | null): S3Credentials {
  const {
    AWS_ACCESS_KEY_ID: id,
    AWS_SECRET_ACCESS_KEY: secret,
    AWS_SESSION_TOKEN: token,
    AWS_SHARED_CREDENTIALS_FILE: shared,
    AWS_PROFILE: profile,
  } = env;
  if (file === null && id && secret) return credentials(id, secret, token);
  const path = file ?? (shared || join(homedir(), ".aws", "credentials"));
  const wanted = profile || "default";
  const said = sectionOf(path, wanted, file !== null || Boolean(shared));
  const [key, code] = [said.get("aws_access_key_id"), said.get("aws_secret_access_key")];
  if (key && code) return credentials(key, code, said.get("aws_session_token"));
  const remedy =
    file === null
      ? "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
      : `${path} has no aws_access_key_id and aws_secret_access_key under [${wanted}]`;
  throw new BackupError("refused", `no S3 credentials found: ${remedy}`);
}

function credentials(id: string, secret: string, token: string | undefined): S3Credentials {
  const pair = { accessKeyId: id.trim(), secretAccessKey: secret.trim() };
  return token ? { ...pair, sessionToken: token.trim() } : pair;
}

/** Reads one section of an AWS credentials file: `[section]`, then `key = value` lines. */
function sectionOf(path: string, section: string, isNamed: boolean): ReadonlyMap<string, string> {
  const said = new Map<string, string>();
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (error) {
    if (!isNamed) return said;
    const { code } = error as NodeJS.ErrnoException;
    throw new BackupError("refused", `could not read credentials file ${path}: ${code}`);
  }
  let within = false;
  for (const line of text.split(/\r?\n/)) {
    const header = /^\s*\[\s*(?:profile\s+)?([^\]]*?)\s*\]/.exec(line);
    if (header !== null) within = header[1] === section;
    const [, key, value] = /^\s*(\w+)\s*=\s*(.*?)\s*$/.exec(line) ?? [];
    if (within && key !== undefined && value !== undefined) said.set(key.toLowerCase(), value);
  }
  return said;
}

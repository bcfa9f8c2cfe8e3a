/** Validates the S3 address of a backup target: `s3://BUCKET/PREFIX?endpoint=URL&region=REGION&style=path`. */

const options = ["endpoint", "region", "style"];
/** Google's buckets may have underscores, and Amazon's oldest ones also capitals and up to 255 characters. */
const bucketForm = /^[\w.-]{3,255}$/;

/** Whether the backup target is a URL of any kind. A URL may contain a password, so it is never treated as a path. */
export function isAddress(place: string): boolean {
  return isS3(place) || /^\s*[a-z][a-z0-9+.-]+:\/\//i.test(place);
}

export function isS3(place: string): boolean {
  return /^s3:/i.test(place);
}

/** Why the S3 address is invalid, or null if it is valid. Never quotes the address, which may contain a secret. */
export function whyNotS3(place: string): string | null {
  const url = URL.parse(place);
  if (url === null || !isS3(place)) return "must be a folder or s3://BUCKET/PREFIX";
  if (url.username !== "" || url.password !== "") {
    return (
      "must not contain credentials: put them in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, " +
      "or in backup.credentials_file"
    );
  }
  if (!bucketForm.test(url.host)) return "must be s3://BUCKET/PREFIX with a valid bucket name";
  if ([...url.searchParams.keys()].some((key) => !options.includes(key))) {
    return `has an unknown option; valid options are ${options.join(", ")}`;
  }
  const style = url.searchParams.get("style") ?? "path";
  if (style !== "path" && style !== "host") return "has an invalid style; use path or host";
  const endpoint = url.searchParams.get("endpoint");
  if (endpoint === null || isEndpoint(endpoint)) return null;
  return "has an endpoint that is not an http(s) URL";
}

export function isEndpoint(text: string): boolean {
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol)) return false;
  return url.username === "" && url.password === "";
}

/** What the error responses of S3 mean (docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html). */
import type { Answer } from "./http-exchange.ts";

export interface S3Failure {
  /** The status and the error code. The store's message is left out, because it may quote credentials. */
  readonly shown: string;
  readonly kind: "passing" | "missing" | "refused";
  readonly advice: string;
  /** The bucket's region, if the request was for another one; otherwise null. */
  readonly region: string | null;
}

/** Errors with a 4xx status after which the same request may succeed. */
const passing =
  /^(RequestTimeout|IncompleteBody|BadDigest|XAmzContentSHA256Mismatch|OperationAborted|ConditionalRequestConflict|SlowDown|RequestLimitExceeded)|Throttl/;

const advices: readonly (readonly [RegExp, string])[] = [
  [
    /^(ExpiredToken|TokenRefreshRequired)/,
    "the temporary credentials have expired; renew them. A node reads backup.credentials_file before each backup",
  ],
  [
    /^InvalidToken$/,
    "the session token is not valid; check AWS_SESSION_TOKEN or aws_session_token",
  ],
  [
    /^InvalidAccessKeyId$/,
    "the store does not know the access key; check it, the region and the endpoint. Temporary credentials need their session token",
  ],
  [/^SignatureDoesNotMatch$/, "check the secret access key"],
  [/^RequestTimeTooSkewed$/, "correct this machine's clock"],
  [/^NoSuchBucket$/, "create the bucket, or specify another"],
  [/^InvalidBucketName$/, "check the name of the bucket"],
  [/^KeyTooLong/, "use a shorter prefix"],
  [
    /^InvalidObjectState$/,
    "the file is archived; restore it in the store, and keep backups in a storage class that can be read at once",
  ],
  [
    /^KMS\./,
    "check that the bucket's encryption key is enabled, and that the credentials may use it",
  ],
  [
    /^(AccountProblem|AllAccessDisabled|NotSignedUp)$/,
    "the account is disabled; ask the store's provider",
  ],
  [/Quota|StorageFull/, "the store is full; free some space there"],
  [
    /^NotImplemented$/,
    "the store does not implement a part of the S3 API that backups need; check the endpoint",
  ],
];

const wrongRegion =
  /^(AuthorizationHeaderMalformed|IllegalLocationConstraintException|InvalidRegion)$/;

/** @param asked the region that the request was signed for */
export function failureIn({ status, headers, body }: Answer, asked: string): S3Failure {
  const text = body.toString();
  const [, code = ""] = /<Code>([A-Za-z0-9.]{1,64})<\/Code>/.exec(text) ?? [];
  const shown = code === "" ? `status ${status}` : `${code}, status ${status}`;
  const reportedRegion = String(
    headers["x-amz-bucket-region"] ?? /<Region>(.*?)</.exec(text)?.[1] ?? "",
  );
  const region =
    /^[a-z0-9-]{1,40}$/.test(reportedRegion) && reportedRegion !== asked ? reportedRegion : null;
  const failure = (kind: S3Failure["kind"], advice = ""): S3Failure => {
    return { shown, kind, advice, region: null };
  };
  if (passing.test(code)) return failure("passing");
  const advice = advices.find(([codes]) => codes.test(code))?.[1];
  if (advice !== undefined) return failure("refused", advice);
  if (status >= 500 || status === 429 || status === 408) return failure("passing");
  if (status === 404) return failure("missing");
  if (status < 400 || wrongRegion.test(code) || (status === 400 && region !== null)) {
    const remedy = `name its region with ?region=${region ?? (reportedRegion === asked ? reportedRegion : "…")}, or its endpoint`;
    return { ...failure("refused", remedy), region };
  }
  if (status === 401 || status === 403)
    return failure("refused", "check the credentials and their permissions on the bucket");
  return failure("refused", "check the address, including its region and style");
}

const { rawJSON } = JSON as unknown as { rawJSON: (text: string) => unknown };

/** What `--json` prints. An infinite metric is written as 1e999, which parsers read back as infinite. */
export function resultJson(result: object): string {
  return JSON.stringify(result, (_key, value: unknown) =>
    value === Infinity || value === -Infinity ? rawJSON(`${Math.sign(value)}e999`) : value,
  );
}

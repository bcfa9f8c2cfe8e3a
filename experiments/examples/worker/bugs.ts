/** Three ordinary mistakes. To plant one, replace `right` in `worker.ts` by `wrong`. */
export const bugs = [
  {
    name: "takes status 202 for a decision",
    property: "runs-once",
    right: "  while (!isConfirmed(await attempt())) await sleep(500);\n",
    wrong: "  await attempt();\n",
  },
  {
    name: "repeats a credit that may have run",
    property: "credits-once",
    right: "  const once = { ...options, idempotencyKey: randomUUID() };\n",
    wrong: "  const once = options;\n",
  },
  {
    name: "reads the balance before it has the lock",
    property: "pays-once",
    right: '  const lock = await client.lock("payout");\n  const cents = await balance();\n',
    wrong: '  const cents = await balance();\n  const lock = await client.lock("payout");\n',
  },
] as const;

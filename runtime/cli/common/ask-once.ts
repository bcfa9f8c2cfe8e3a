import { createInterface } from "node:readline/promises";
import { setTimeout as sleep } from "node:timers/promises";

/** Asks the user one question at the terminal. Resolves to null on Ctrl-D, or when `signal` aborts. */
export async function askOnce(question: string, signal?: AbortSignal): Promise<string | null> {
  const readline = createInterface({
    input: process.stdin,
    output: process.stderr,
    terminal: false,
  });
  try {
    const ended = new Promise<null>((resolve) => readline.on("close", () => resolve(null)));
    // Lines that were typed earlier are no answer, so let them pass first.
    await sleep(100);
    const asked = readline.question(question, signal === undefined ? {} : { signal });
    const answer = await Promise.race([asked.catch(() => null), ended]);
    if (answer === null) process.stderr.write("\n");
    return answer;
  } finally {
    readline.close();
  }
}

/** Programs that keep every core busy, as a host's own work does. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { availableParallelism } from "node:os";

/** Ctrl-C does not reach another session, so the program ends when its parent is gone. */
const spin = `while (process.ppid === ${process.pid}) for (let i = 0; i < 1e7; i++);`;

export async function withBusyCores<T>(work: () => Promise<T>): Promise<T> {
  // Linux may divide CPU time among sessions first (sched(7), autogroup), and unrelated programs have their own.
  const programs = Array.from({ length: availableParallelism() }, () =>
    spawn(process.execPath, ["-e", spin], { detached: true, stdio: "ignore" }),
  );
  try {
    await Promise.all(programs.map((program) => once(program, "spawn")));
    return await work();
  } finally {
    for (const program of programs) program.kill("SIGKILL");
  }
}

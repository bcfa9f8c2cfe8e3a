/** Makes a host's store stop in each way that it can, while its node goes on answering. */
import { endlessMark } from "../../../../runtime/lab/os/builtins/sqlite-connection.ts";
import type { WholeHost } from "../../../../runtime/lab/whole/hosts/host.ts";

export const schema = `CREATE TABLE items (id INTEGER PRIMARY KEY NOT NULL, price INTEGER);
CREATE TABLE other (id INTEGER PRIMARY KEY NOT NULL);`;

/** Each returns its cure. */
export const sicknesses = {
  "a full disk"({ machine: { disk } }: WholeHost) {
    disk.freeBytes = 0;
    return () => void (disk.freeBytes = 1e10);
  },
  "a locked file"(host: WholeHost) {
    if (!host.lockDatabase()) throw new Error("the writer has the lock");
    return () => host.machine.disk.foreignLock?.release();
  },
  "an endless write"(host: WholeHost) {
    const client = new AbortController();
    const sql = `DELETE FROM other WHERE 0 /* ${endlessMark} */`;
    void host.write([sql], "?timeout=0&cancel_on_close=true", client);
    return () => client.abort();
  },
};

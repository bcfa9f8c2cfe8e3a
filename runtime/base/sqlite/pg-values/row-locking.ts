/**
 * The SQL functions through which a translated statement locks rows. Each takes an option, a table and a row's key, with
 * its columns in declared order. They do nothing unless the writer has set a locker for the running statement.
 */

export interface RowLocker {
  /** @param how a lock mode, followed by "!" for NOWAIT @throws if another transaction holds the row */
  lock(how: string, table: string, key: readonly unknown[]): void;
  lockTable(how: string, table: string): void;
  /** Whether the statement may choose the row. @param how a lock mode for SKIP LOCKED, "delete", or empty */
  mayChoose(how: string, table: string, key: readonly unknown[]): boolean;
}

export const rowLocking: { locker: RowLocker | null } = { locker: null };

export const rowLockingFunctions = {
  pg_lock_row(how: unknown, table: unknown, ...key: unknown[]): bigint {
    rowLocking.locker?.lock(String(how), String(table), key);
    return 1n;
  },
  pg_lock_table(how: unknown, table: unknown): bigint {
    rowLocking.locker?.lockTable(String(how), String(table));
    return 1n;
  },
  pg_may_choose: (how: unknown, table: unknown, ...key: unknown[]): bigint =>
    BigInt(rowLocking.locker?.mayChoose(String(how), String(table), key) ?? true),
};

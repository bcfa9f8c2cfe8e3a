/**
 * glibc has read the worker's settings (`vitest.config.ts`) by now. The nodes and other programs that a test starts
 * must use memory as they do for users.
 */
import { env } from "node:process";

delete env["GLIBC_TUNABLES"];

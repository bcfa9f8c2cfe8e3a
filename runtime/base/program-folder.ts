import { join } from "node:path";

/**
 * The root of a clone, or `dist/` of an installed package. This file lies two folders deep, and so does every file of
 * the bundle (`packaging/bundle.mjs`).
 */
export const programFolder: string = join(import.meta.dirname, "../..");

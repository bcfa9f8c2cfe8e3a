import type { Row } from "./row.ts";

export const diskRows: readonly Row[] = [];

/** Serves the console at `/ui/` and the visualizer at `/ui/trace`. The pages are static, and reveal nothing about the node. */
import { ServiceError } from "../../../engine/service/node-service.ts";
import type { Handler } from "../api-context.ts";
import { answer } from "../exchange.ts";
import { BundleError } from "./bundle.ts";
import { openUi, type Ui } from "./ui.ts";

let ui: Promise<Ui> | null = null;

/** The redirect is relative, because a proxy may serve the node under a path. */
export const toPage: Handler = (_ctx, exchange) => answer(exchange, 302, "", { location: "ui/" });

export const page: Handler = async (_ctx, exchange) => {
  const path = exchange.rest;
  // In a source checkout, the page is built on the first request.
  ui ??= openUi();
  try {
    const { status, headers, body } = (await ui).answer(path, exchange.headers["if-none-match"]);
    if (status === 404) throw new ServiceError("not_found", `no such file: /ui/${path}`);
    answer(exchange, status, body ?? "", headers);
  } catch (error) {
    if (!(error instanceof BundleError)) throw error;
    ui = null;
    throw new ServiceError("not_found", error.message);
  }
};

/** `GET /ui/`: the console, and at `/ui/trace` the visualizer. The pages themselves reveal nothing about the node. */
import { ServiceError } from "../../../engine/service/node-service.ts";
import type { FastifyInstance } from "fastify";
import { BundleError } from "./bundle.ts";
import { openUi, type Ui } from "./ui.ts";
import { schemas } from "../routes/openapi.ts";

export async function addPage(app: FastifyInstance): Promise<void> {
  let ui: Promise<Ui> | null = null;
  const options = { config: { access: "open" as const }, schema: schemas.page };
  // The redirect is relative, because a proxy may serve the node under a path.
  app.get("/", options, (_request, reply) => reply.redirect("ui/"));
  app.get("/ui", options, (_request, reply) => reply.redirect("ui/"));
  app.get("/ui/*", options, async (request, reply) => {
    const path = (request.params as { readonly "*": string })["*"];
    // In a source checkout, the page is built on the first request.
    ui ??= openUi();
    try {
      const { status, headers, body } = (await ui).answer(path, request.headers["if-none-match"]);
      if (status === 404) throw new ServiceError("not_found", `no such file: /ui/${path}`);
      return reply.code(status).headers(headers).send(body);
    } catch (error) {
      if (!(error instanceof BundleError)) throw error;
      ui = null;
      throw new ServiceError("not_found", error.message);
    }
  });
}

// GET /metrics, for Prometheus. It has its own format, so it is not in the route table or the OpenAPI
// document. Like all cluster data, it needs a token (bearer_token_file).

import type { FastifyInstance } from "fastify";
import { may } from "../../../protocol/access/may.ts";
import { Registry } from "../../health/metrics/registry.ts";
import { addStateGauges } from "./state-gauges.ts";
import type { Router } from "../http/guard.ts";
import type { ApiContext } from "../http/handler.ts";

export function bindMetrics(
  app: Pick<FastifyInstance, "addHook">,
  router: Router,
  { master }: ApiContext,
): void {
  const { metrics } = master;
  addStateGauges(metrics, master);
  app.addHook("onResponse", (request, reply, done) => {
    const { url = "none" } = request.routeOptions;
    metrics.answered(url, request.method, reply.statusCode, reply.elapsedTime / 1_000);
    done();
  });
  router.get("/metrics", { may: may.view, act: "read metrics" }, async (_request, reply) => {
    reply.header("content-type", Registry.contentType);
    return metrics.registry.text();
  });
}

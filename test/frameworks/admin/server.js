// Mounts the dashboard in the framework that APP names, behind that framework's body parser.
import { once } from "node:events";
import express from "express";
import { fastify } from "fastify";
import { Hono } from "hono";
import { serve } from "srvx/node";
import { isAdmin, register, worker } from "./jobs.js";

const readOnly = false;
const isExpired = (cookie) => cookie === "session=expired";

const servers = {
  async express() {
    const app = express().use(express.json());
    const authorize = (request) => isAdmin(request.get("cookie"));
    app.use((request, response, next) =>
      isExpired(request.get("cookie")) ? response.redirect("/login") : next(),
    );
    // To the mount, this is a proxy that serves it under another path.
    app.use((request, _response, next) => {
      request.originalUrl = request.url = request.url.replace(/^\/behind\/a\/proxy/, "/viewer");
      next();
    });
    app.use("/admin/jobs", worker.dashboard({ authorize, readOnly }));
    app.use("/viewer", worker.dashboard({ authorize }));
    const server = app.listen(0, "127.0.0.1");
    await once(server, "listening");
    return `http://127.0.0.1:${server.address().port}`;
  },
  fastify() {
    const app = fastify().addHook("onRequest", (request, reply, next) =>
      isExpired(request.headers.cookie) ? void reply.redirect("/login") : next(),
    );
    const authorize = (request) => isAdmin(request.headers.cookie);
    app.register(worker.dashboard({ authorize, readOnly }).fastify, { prefix: "/admin/jobs" });
    return app.listen({ host: "127.0.0.1", port: 0 });
  },
  async hono() {
    const app = new Hono().use((c, next) => c.req.text().then(next));
    app.use(async (c, next) => (isExpired(c.req.header("cookie")) ? c.redirect("/login") : next()));
    const authorize = (c) => isAdmin(c.req.header("cookie"));
    app.all("/admin/jobs/*", worker.dashboard({ authorize, readOnly }).hono);
    return (await serve({ fetch: app.fetch, hostname: "127.0.0.1", port: 0, silent: true }).ready())
      .url;
  },
};

await register();
console.log(await servers[process.env.APP](), "Ready");

// A Hono app, served as a module.
import { Hono } from "hono";
import { streamSSE } from "hono/streaming";

const app = new Hono();
app.get("/notes/:id", (c) => c.json({ id: c.req.param("id"), owner: c.env.OWNER }));
app.get("/notes/:id/changes", (c) =>
  streamSSE(c, async (stream) => {
    await stream.writeSSE({ data: "first" });
    await new Promise((resolve) => stream.onAbort(resolve));
  }),
);

export default app;

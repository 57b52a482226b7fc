// The agent's web server. It starts jobs, and relays their streams to browsers, which never get Skein's token.
import { readFile } from "node:fs/promises";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { pipeline } from "node:stream/promises";
import { createProducer, SkeinError } from "skein/producer";
import type * as app from "./agent.ts";

const jobs = createProducer<typeof app>();
const page = await readFile(new URL("page.html", import.meta.url));

const server = createServer((request, response) => {
  route(request, response).then(
    () => response.end(),
    (error: unknown) => {
      if (!response.destroyed) console.error(error);
      if (error instanceof SkeinError && !response.headersSent)
        response.writeHead(error.kind.status, { "content-type": "text/plain" }).end(error.message);
      else response.destroy();
    },
  );
});
server.listen(Number(process.env["PORT"] ?? 3000), "127.0.0.1", () => {
  const address = server.address();
  if (typeof address === "object") console.log(`http://127.0.0.1:${address?.port}`);
});

async function route(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
  const url = new URL(request.url ?? "/", "http://localhost");
  const { pathname, searchParams } = url;
  // A real server takes the tenant from its session. With it in the id, nobody can address another's trip.
  const tenant = "ada";
  const id = `${tenant}/${searchParams.get("trip")}`;
  switch (`${request.method} ${pathname}`) {
    case "GET /":
      return response.writeHead(200, { "content-type": "text/html" }).write(page);
    case "POST /start":
      return jobs.enqueue("agent", searchParams.get("city") ?? "", { id, tenant });
    case "POST /approve":
      return jobs.job("agent", id).send("approved");
    case "POST /cancel":
      return jobs.job("agent", id).cancel();
    case "GET /stream": {
      const headers = { "last-event-id": String(request.headers["last-event-id"] ?? "") };
      const events = await jobs
        .job("agent", id)
        .response(new Request(url, { headers }), { tenant });
      response.writeHead(events.status, Object.fromEntries(events.headers));
      return events.body && pipeline(events.body, response);
    }
    default:
      return response.writeHead(404);
  }
}

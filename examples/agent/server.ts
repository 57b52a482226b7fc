// The agent's web server. It starts jobs, and relays their streams to browsers, which never get Skein's token.
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createProducer, SkeinError, type NamedJob } from "skein/producer";
import type * as app from "./agent.ts";

const jobs = createProducer<typeof app>();
const page = await readFile(new URL("page.html", import.meta.url));

const server = createServer((request, response) => {
  route(request, response).then(
    () => response.end(),
    (error: unknown) => {
      if (!response.destroyed) console.error(error);
      // An EventSource reconnects if its response is cut off, and gives up after an error status.
      if (error instanceof SkeinError && !error.kind.retryable && !response.headersSent)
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
  const { pathname, searchParams } = new URL(request.url ?? "/", "http://localhost");
  // A real server checks here that the trip belongs to the user.
  const id = searchParams.get("trip") ?? "";
  switch (`${request.method} ${pathname}`) {
    case "GET /":
      return response.writeHead(200, { "content-type": "text/html" }).write(page);
    case "POST /start":
      return jobs.enqueue("agent", searchParams.get("city") ?? "", { id });
    case "POST /approve":
      return jobs.job("agent", id).send("approved");
    case "POST /cancel":
      return jobs.job("agent", id).cancel();
    case "GET /stream":
      return relay(jobs.job("agent", id), request.headers["last-event-id"]?.toString(), response);
    default:
      return response.writeHead(404);
  }
}

/** Each cursor becomes an event's id, which the browser sends back when it reconnects. */
async function relay(job: NamedJob, after: string | undefined, response: ServerResponse) {
  const gone = new AbortController();
  const { signal } = gone;
  response.on("close", () => gone.abort());
  response.setHeader("content-type", "text/event-stream");
  response.setHeader("cache-control", "no-store");
  response.setHeader("x-accel-buffering", "no");
  // A proxy would time out while the job waits. Browsers ignore this line.
  const keepAlive = setInterval(() => response.write(":\n\n"), 15_000);
  try {
    for await (const item of job.stream({ after, signal })) {
      const hasRoom = response.write(`id: ${item.cursor}\ndata: ${JSON.stringify(item)}\n\n`);
      if (!hasRoom) await once(response, "drain", { signal });
    }
  } finally {
    clearInterval(keepAlive);
  }
  const { state } = await job.view({ signal });
  response.write(`event: end\ndata: ${state}\n\n`);
}

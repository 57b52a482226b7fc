// The service's web server, which also runs its jobs.
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { SkeinError } from "skein/producer";
import { worker } from "./jobs.ts";
import { removeCustomer } from "./store.ts";

const { jobs } = worker;

async function route(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
  // A real server takes the customer from its session.
  const [, customer, document] = /^\/([\w-]+)(?:\/([\w-]+))?$/.exec(request.url ?? "") ?? [];
  if (customer === undefined) return response.writeHead(404);
  if (request.method === "PUT" && document !== undefined) {
    const input = { customer, document, text: await text(request) };
    await jobs.enqueue("ingest", input, { id: `${customer}/${document}` });
    return response.writeHead(202);
  }
  if (request.method === "GET" && document === undefined) {
    const headers = { "last-event-id": String(request.headers["last-event-id"] ?? "") };
    const asked = new Request("http://localhost", { headers });
    const events = await jobs.response(asked, { tenant: customer });
    response.writeHead(events.status, Object.fromEntries(events.headers));
    return events.body && pipeline(events.body, response);
  }
  if (request.method === "DELETE" && document === undefined) {
    const { copiesExpireAt } = await jobs.erase({ tenant: customer });
    // No attempt is left that could write another record.
    await removeCustomer(customer);
    return response.write(`${JSON.stringify({ copiesExpireAt })}\n`);
  }
  return response.writeHead(405);
}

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

await worker.start();
server.listen(Number(process.env["PORT"] ?? 3000), "127.0.0.1", () => {
  const address = server.address();
  if (typeof address === "object") console.log(`http://127.0.0.1:${address?.port}`);
});
for (const signal of ["SIGINT", "SIGTERM"])
  process.once(signal, () => void worker.close().finally(() => process.exit()));

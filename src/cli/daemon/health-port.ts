// Serves a worker's probes over plain HTTP, for --health-port.

import { once } from "node:events";
import { createServer } from "node:http";
import { usageError } from "../text/errors.ts";

/** @throws SkeinError `usage` */
export async function serveHealth(
  { host, port }: { readonly host: string | undefined; readonly port: number },
  isReady: () => boolean,
): Promise<Disposable> {
  const server = createServer(({ url = "" }, response) => {
    const [path] = url.split("?");
    response.setHeader("content-type", "text/plain");
    if (path !== "/livez" && path !== "/readyz") return void response.writeHead(404).end();
    if (path === "/livez" || isReady()) response.end("ok\n");
    else response.writeHead(503).end("no leader has registered this worker yet\n");
  });
  server.listen({ host: host?.replace(/^\[(.*)\]$/, "$1"), port });
  await once(server, "listening").catch(({ code }: NodeJS.ErrnoException) => {
    throw usageError(`--health-port ${port} cannot be opened (${code}).`, "Specify a free port.");
  });
  return { [Symbol.dispose]: () => server.close().closeAllConnections() };
}

// A port that accepts connections and closes them. A refused connection proves that the worker exited (W5).

import { createServer } from "node:net";
import { once } from "node:events";

export interface ExitPort extends AsyncDisposable {
  /** The local host:port. Only masters on the same network probe it (`WorkerInfo.network`). */
  readonly address: string;
}

/** Listens on `host` until disposed. The worker disposes it last. */
export async function openExitPort(host: string): Promise<ExitPort> {
  const server = createServer((socket) => {
    socket.on("error", () => {
      // The peer only needed to connect.
    });
    socket.destroy();
  });
  server.listen(0, host);
  await once(server, "listening");
  const bound = server.address();
  const port = typeof bound === "object" && bound ? bound.port : 0;
  const shown = host.includes(":") ? `[${host}]` : host;
  return {
    address: `${shown}:${port}`,
    async [Symbol.asyncDispose]() {
      server.close();
      await once(server, "close");
    },
  };
}

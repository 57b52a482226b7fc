// The entry point of a hosted worker's thread. It sends the heartbeats and keeps the timeouts, so it runs no user code.

import { createServer, type AddressInfo } from "node:net";
import { parentPort, workerData } from "node:worker_threads";
import { systemClock } from "../../lib/clock.ts";
import { HostedLife } from "./hosted-life.ts";
import type { FromThread, ThreadStart, ToThread } from "./thread-wire.ts";

let outgoing: FromThread[] = [];

// The port closes with this thread. A refused connection then proves to a master that the worker has exited (W5).
const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1", () => {
  // The server listens on a port, and the main thread wrote the data.
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const life = new HostedLife(workerData as ThreadStart, { address, clock: systemClock, post });
  parentPort?.on("message", (message: ToThread) => life.receive(message));
});

/** The messages of one turn travel together. */
function post(message: FromThread): void {
  if (outgoing.push(message) > 1) return;
  queueMicrotask(() => {
    const messages = outgoing;
    outgoing = [];
    parentPort?.postMessage(messages);
  });
}

// Lets a busy server keep up with new connections.
//
// Since libuv 1.45, Node accepts one connection per listening descriptor in each iteration of its event loop.
// A saturated leader whose iterations take 250 ms therefore accepts four connections per second, while it
// serves hundreds of requests on the open ones. Clients time out in the backlog and reconnect, which makes it
// longer. So a server whose backlog does not drain listens on duplicates of its descriptor too.
//
// Node has no dup(2), but a descriptor that is sent to another process arrives as a duplicate.

import { spawn } from "node:child_process";
import type { Server } from "node:net";
import { setImmediate as nextIteration } from "node:timers/promises";

const duplicateCount = 31;
/** The backlog must stay non-empty for both this time and this many iterations, which one pause does not cause. */
const backloggedMs = 500;
const backloggedIterations = 8;

const duplicator = `process.on("message", (count, handle) => {
  for (let sent = 0; sent < count; sent++) process.send("duplicate", handle);
})`;

/** The part of Node's native handle that its cluster module also relies on. */
interface ListeningHandle {
  onconnection: (status: number, client: unknown) => void;
  listen(backlog: number): number;
  unref(): void;
  close(): void;
}

/** Call this once the server listens. If no process can be started, the server works as before. */
export function acceptInBursts(server: Server, backlog: number): void {
  // Windows already accepts several connections at once.
  if (process.platform === "win32") return;
  let accepted = 0;
  let isWatching = false;
  const watch = async () => {
    isWatching = true;
    if (await staysBacklogged(() => accepted)) listenOnDuplicates(server, backlog);
    else isWatching = false;
  };
  server.on("connection", () => {
    accepted++;
    if (!isWatching) watch().catch(() => {});
  });
}

/** An iteration without a new connection shows that the backlog is empty. */
async function staysBacklogged(accepted: () => number): Promise<boolean> {
  const began = performance.now();
  // This only ends the iteration that accepted the first connection.
  await nextIteration();
  for (let iterations = 1; ; iterations++) {
    const before = accepted();
    await nextIteration();
    if (accepted() === before) return false;
    if (iterations >= backloggedIterations && performance.now() - began > backloggedMs) return true;
  }
}

function listenOnDuplicates(server: Server, backlog: number): void {
  // A child that received the server itself would accept its connections.
  const { _handle: original } = server as { _handle?: ListeningHandle | null };
  if (!original) return;
  const child = spawn(process.execPath, ["--eval", duplicator], {
    stdio: ["ignore", "ignore", "ignore", "ipc"],
    env: {},
  });
  const duplicates: ListeningHandle[] = [];
  child.on("error", () => {});
  child.on("message", (_, handle) => {
    const duplicate = handle as ListeningHandle | undefined;
    if (!duplicate) return void child.kill(); // This process is out of descriptors.
    if (!server.listening) return duplicate.close();
    // So the server's own options, connection limit and events apply.
    duplicate.onconnection = (status, client) => original.onconnection(status, client);
    duplicate.listen(backlog);
    duplicate.unref();
    if (duplicates.push(duplicate) === duplicateCount) child.kill();
  });
  // The port must be free at once, and the event "close" comes only after the last connection.
  const close = server.close.bind(server);
  server.close = (callback) => {
    child.kill();
    for (const duplicate of duplicates.splice(0)) duplicate.close();
    return close(callback);
  };
  child.send(duplicateCount, original as unknown as Server);
}

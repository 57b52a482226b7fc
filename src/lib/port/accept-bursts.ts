// Lets a busy server keep up with new connections.
//
// Node 26 (libuv 1.52) accepts one connection per listening descriptor in each iteration of its event loop.
// A saturated leader whose iterations take 250 ms therefore accepts four connections per second, while it
// serves hundreds of requests on the open ones. Clients time out in the backlog and reconnect, which makes the
// backlog longer. So a server whose backlog does not drain listens on duplicates of its descriptor too.
//
// Node has no dup(2), but a descriptor that is sent to another process arrives as a duplicate. No public API replaces
// this. With `reusePort`, a second master could bind the same port, and macOS does not support it. A second `Server` would
// not count toward the first one's connection limit, or delay its `close`, so the duplicates use the native handle.

import { spawn } from "node:child_process";
import { once } from "node:events";
import type { Server } from "node:net";
import { setImmediate as nextIteration, setTimeout as sleep } from "node:timers/promises";
import { isWindows } from "../platform.ts";

const duplicateCount = 31;
/** The backlog must stay non-empty for this long and for this many iterations, so that a single pause does not count. */
const backloggedMs = 500;
const backloggedIterations = 8;
/** A process may fail to start because of the overload itself. */
const retryMs = 10_000;

const duplicator = `process.on("message", (count, handle) => {
  for (let sent = 0; sent < count; sent++) process.send("duplicate", handle);
  process.send("done");
});
process.send("ready");`;

/** The part of Node's native handle that its cluster module also relies on. */
interface ListeningHandle {
  onconnection: (status: number, client: unknown) => void;
  listen(backlog: number): number;
  unref(): void;
  close(): void;
}

let released: Promise<unknown> = Promise.resolve();

/** Resolves once no child process holds the descriptor of a closed server, which would keep its port in use. */
export async function closedPortsReleased(): Promise<void> {
  await released;
}

/** Call this once the server listens. If no process can be started, the server works as before. */
export function acceptInBursts(server: Server, backlog: number): void {
  // Windows already accepts several connections at once.
  if (isWindows) return;
  let accepted = 0;
  let isWatching = false;
  const watch = async () => {
    isWatching = true;
    if (await staysBacklogged(() => accepted)) {
      if (await listenOnDuplicates(server, backlog).catch(() => false)) return;
      await sleep(retryMs, undefined, { ref: false });
    }
    isWatching = false;
  };
  server.on("connection", () => {
    accepted++;
    if (!isWatching) void watch();
  });
}

/** An iteration without a new connection shows that the backlog is empty. */
async function staysBacklogged(accepted: () => number): Promise<boolean> {
  const began = performance.now();
  // Let the iteration that accepted the first connection finish.
  await nextIteration();
  for (let iterations = 1; ; iterations++) {
    const before = accepted();
    await nextIteration();
    if (accepted() === before) return false;
    if (iterations >= backloggedIterations && performance.now() - began > backloggedMs) return true;
  }
}

/** Resolves once the child has exited, to whether it sent any duplicate. */
async function listenOnDuplicates(server: Server, backlog: number): Promise<boolean> {
  const original = handleOf(server);
  if (!original) return false;
  const child = spawn(process.execPath, ["--eval", duplicator], {
    stdio: ["ignore", "ignore", "ignore", "ipc"],
    env: { ...process.env, NODE_OPTIONS: "" },
  });
  // Unlike `exit`, `close` also waits for the duplicates that are still in the channel.
  const exited = once(child, "close").catch(() => {});
  const duplicates: ListeningHandle[] = [];
  // A child that got the descriptor before it was ready would keep the port open after this process was killed.
  const sendOriginal = () => {
    // Send the raw handle: a child that received the server would start accepting its connections.
    if (handleOf(server) === original) child.send(duplicateCount, original as unknown as Server);
  };
  child.on("error", () => {});
  child.on("message", (message, handle) => {
    if (message === "ready") return sendOriginal();
    const duplicate = handle as ListeningHandle | undefined;
    if (!duplicate) return void child.kill();
    if (handleOf(server) !== original) return duplicate.close();
    // Delegate, so that the server's options, connection limit and events apply.
    duplicate.onconnection = (status, client) => original.onconnection(status, client);
    duplicate.listen(backlog);
    duplicate.unref();
    duplicates.push(duplicate);
  });
  // The server's `close` event waits for the last connection, which is too late to free the port.
  const close = original.close.bind(original);
  original.close = () => {
    child.kill("SIGKILL");
    released = released.then(() => exited);
    for (const duplicate of duplicates) duplicate.close();
    close();
  };
  await exited;
  return duplicates.length > 0;
}

function handleOf(server: Server): ListeningHandle | undefined {
  return (server as { _handle?: ListeningHandle | null })._handle ?? undefined;
}

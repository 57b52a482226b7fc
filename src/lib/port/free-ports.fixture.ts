// Ports for the tests that must know one before its server starts.
//
// They lie below the ephemeral range. A port from that range, once released, can go to any other server or connection
// before the test uses it.

import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";

const [first, end] = [10_000, 29_000];
/** The server of an earlier port may be stopped for now. */
const tried = new Set<number>();

export async function freePort(): Promise<number> {
  for (;;) {
    const port = randomInt(first, end);
    if (tried.has(port)) continue;
    tried.add(port);
    if (await isFree(port)) return port;
  }
}

export function freePorts(count: number): Promise<number[]> {
  return Promise.all(Array.from({ length: count }, freePort));
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer();
  try {
    await once(server.listen(port, "127.0.0.1"), "listening");
  } catch (error) {
    if (Object(error).code === "EADDRINUSE") return false;
    throw error;
  }
  await once(server.close(), "close");
  return true;
}

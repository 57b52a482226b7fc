import { once } from "node:events";
import { createServer, type AddressInfo } from "node:net";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { listenersOf } from "./processes.ts";

test.runIf(process.platform === "linux")(
  "any listener on loopback is found (needs /proc)",
  async () => {
    const byte = fc.integer({ min: 1, max: 254 });
    const property = fc.property(fc.tuple(byte, byte, byte), async (bytes) => {
      const host = `127.${bytes.join(".")}`;
      const server = createServer().listen(0, host);
      await once(server, "listening");
      const { port } = server.address() as AddressInfo; // It is no Unix socket.
      const found = listenersOf(process.pid);
      await once(server.close(), "close");
      expect(found).toContainEqual({ host, port });
      expect(listenersOf(process.pid)).not.toContainEqual({ host, port });
    });
    await fc.assert(property, { numRuns: 10 });
  },
);

/** A relay in front of PostgreSQL that holds back one append, and lets the test decide what arrives. */
import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";

/** The client hears nothing more on this connection, and the server does not learn that the client left. */
export interface HeldAppend {
  /** Resolves when the server has finished the request. */
  deliver(): Promise<void>;
  /** Sends the request without its last bytes. */
  cutShort(): void;
}

export async function appendRelay(port: number) {
  const sockets: Socket[] = [];
  const traffic = { calls: 0, bytes: 0 };
  let hold: ((held: HeldAppend) => void) | undefined;
  const relay = createServer((client) => {
    const server = connect(port, "127.0.0.1");
    for (const socket of [client, server]) sockets.push(socket.on("error", () => {}));
    server.on("data", (response: Buffer) => (traffic.bytes += response.length)).pipe(client);
    client.on("data", (request: Buffer) => {
      traffic.calls++;
      if (!hold || !request.includes(".append(")) return void server.write(request);
      server.unpipe(client).resume();
      const deliver = () =>
        new Promise<void>((resolve) => {
          server.on("data", (response: Buffer) => response.includes("Z\0\0\0\u0005") && resolve());
          server.write(request);
        });
      hold({ deliver, cutShort: () => server.write(request.subarray(0, -5)) });
      hold = undefined;
    });
  });
  await once(relay.listen(0, "127.0.0.1"), "listening");
  return {
    port: (relay.address() as AddressInfo).port, // It listens on TCP.
    /** The requests to the server, and the bytes of its responses. */
    traffic,
    holdNext: () => new Promise<HeldAppend>((resolve) => (hold = resolve)),
    [Symbol.dispose]() {
      relay.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

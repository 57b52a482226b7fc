import { once } from "node:events";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { expect, test } from "vitest";
import { certificateFor, newKey } from "../../lib/tls/certificate.ts";
import { dial } from "./dial.ts";
import { parsePostgresUrl } from "./url.ts";

const key = newKey();
const sslRequestBytes = 8;
const cleartextPassword = "\0\0\0\x03";

function message(type: string, body: string): Buffer {
  const bytes = Buffer.from(`${type}\0\0\0\0${body}`);
  bytes.writeInt32BE(bytes.length - 1, 1);
  return bytes;
}

test.for([
  ["by pg_hba.conf", 1, "28000", "no pg_hba.conf entry", false],
  ["by a pooler for its password", 2, "08P01", "password authentication failed", true],
] as const)(
  "a login that is refused with and without TLS %s counts %i times",
  async ([, expected, code, text, asksForPassword]) => {
    const counts = { sent: 0, counted: 0 };
    const serve = (socket: Socket): void => {
      const refuse = () => {
        counts.sent++;
        socket.end(message("E", `SFATAL\0C${code}\0M${text}\0\0`));
      };
      socket.on("error", () => socket.destroy());
      socket.once("data", ({ length }: Buffer) => {
        if (length === sslRequestBytes) {
          socket.write("S");
          serve(new TLSSocket(socket, { isServer: true, key, cert: certificateFor(key) }));
        } else if (!asksForPassword) refuse();
        else socket.once("data", refuse).write(message("R", cleartextPassword));
      });
    };
    await using server = createServer(serve);
    await once(server.listen(0, "127.0.0.1"), "listening");
    const { port } = server.address() as AddressInfo;
    const config = parsePostgresUrl(`postgres://ana:hunter2@127.0.0.1:${port}/app`, {});
    const options = { signal: new AbortController().signal, onRefusal: () => counts.counted++ };
    const dials = config.endpoints.map((endpoint) => dial({ ...config, ...endpoint }, options));
    await expect(Promise.all(dials)).rejects.toMatchObject({ code });
    expect(counts).toEqual({ sent: 2, counted: expected });
  },
);

import { createServer as createHttpServer } from "node:http";
import { createServer, type AddressInfo, type Server } from "node:net";
import * as fc from "fast-check";
import { expect, it, onTestFinished } from "vitest";
import { EngineUnavailable } from "../unavailable.ts";
import { parseMetrics, readMetrics } from "./metrics.ts";

const read = (port: number) => {
  const endpoint = `http://127.0.0.1:${port}`;
  return readMetrics(endpoint, { endpoints: [endpoint], prefix: "/skein/" });
};

it("finds the quota and how full etcd is", async () => {
  const page = "etcd_server_quota_backend_bytes 2e+09\netcd_mvcc_db_total_size_in_use_in_bytes 7\n";
  const port = await listening(createHttpServer((_, response) => response.end(page)));
  await expect(read(port)).resolves.toMatchObject({ quota: 2e9, bytesInUse: 7 });
});

it("tells a page that is closed from a member that is away or slow", async () => {
  const closed = await listening(createServer((socket) => socket.destroy()));
  await expect(read(closed)).resolves.toBeUndefined();
  const silent = await listening(createServer((socket) => void socket.on("error", () => {})));
  await expect(read(silent)).rejects.toThrow(EngineUnavailable);
  const away = createServer();
  const port = await listening(away);
  await new Promise((resolve) => away.close(resolve));
  await expect(read(port)).rejects.toThrow(EngineUnavailable);
});

function listening(server: Server): Promise<number> {
  onTestFinished(() => void server.close());
  return new Promise((resolve) => {
    // A TCP server's address is an AddressInfo.
    server.listen(0, "127.0.0.1", () => resolve((server.address() as AddressInfo).port));
  });
}

it("finds a figure among any other lines, in every form that Prometheus allows", async () => {
  const name = "etcd_mvcc_db_total_size_in_bytes";
  const others = fc.array(
    fc.constantFrom(`# HELP ${name} 7`, `${name}_total 7`, `old_${name} 7`, "up 1", ""),
  );
  const figure = fc.oneof(
    fc.maxSafeNat().map((n) => [String(n), n] as const),
    fc.maxSafeNat().map((n) => [n.toExponential(), n] as const),
    fc.constantFrom("NaN", "+Inf", "much").map((text) => [text, undefined] as const),
  );
  const end = fc.constantFrom("", " 1700000000000", " ");
  const property = fc.property(
    others,
    others,
    figure,
    end,
    (before, after, [text, bytes], rest) => {
      const page = [...before, `${name} ${text}${rest}`, ...after, ""].join("\n");
      expect(parseMetrics(page)).toEqual({ bytes, bytesInUse: undefined, quota: undefined });
    },
  );
  await fc.assert(property);
});

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { once } from "node:events";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { connect } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { certificateFor, newKey } from "../lib/tls/certificate.ts";
import { Dialer } from "../lib/tls/dialer.ts";
import { ask, echo, gatewayFor, head, httpReplica, until } from "./gateway.fixture.ts";
import type { GatewayOptions } from "./gateway.ts";

async function listening(options: Partial<GatewayOptions> = {}) {
  const replicas = [(await httpReplica(echo)).local];
  return gatewayFor([{ replicas }], { listen: "127.0.0.1", ...options });
}

async function getByPin(port: number, pin: string | undefined): Promise<string> {
  const socket = await new Dialer({ pin }).dial(new URL(`https://127.0.0.1:${port}`));
  socket.write(head("GET / HTTP/1.1", "Host: localhost", "Connection: close"));
  return text(socket);
}

test("one port takes plain HTTP, and TLS by the pin in the heartbeat", async () => {
  const { port, leader } = await listening();
  expect(leader.last).toMatchObject({ listens: "pinned", advertise: `127.0.0.1:${port}` });
  expect((await ask(port)).body).toContain('"x-forwarded-proto":"http"');
  expect(await getByPin(port, leader.last?.pin)).toContain('"x-forwarded-proto":"https"');
});

test("browsers get the given certificate and its renewal, and programs still get the pinned one", async () => {
  const folder = mkdtempSync(join(tmpdir(), "skein-gateway-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const files = { certFile: join(folder, "cert.pem"), keyFile: join(folder, "key.pem") };
  const renew = () => {
    const key = newKey();
    const certificate = certificateFor(key, "shop.example");
    writeFileSync(files.keyFile, key);
    writeFileSync(files.certFile, certificate);
    return certificate;
  };
  const first = renew();
  const { port, leader } = await listening(files);
  const browse = async (ca: string) => {
    const socket = connect({ host: "127.0.0.1", port, ca, servername: "shop.example" });
    await once(socket, "secureConnect");
    socket.destroy();
  };
  await browse(first);
  const second = renew();
  await until(() => browse(second));
  expect(await getByPin(port, leader.last?.pin)).toMatch(/^HTTP\/1.1 200/);
});

test("a route without a host counts for the advertised name", async () => {
  const { port, leader } = await listening({ advertise: "Edge.example:443" });
  expect(leader.last?.advertise).toBe("edge.example:443");
  expect((await ask(port, { headers: { host: "edge.example" } })).status).toBe(200);
  expect((await ask(port, { headers: { host: "other.example" } })).status).toBe(421);
});

test("a gateway that stops closes a connection that has said nothing", async () => {
  const { port, gateway } = await listening();
  const silent = await new Dialer().dial(new URL(`http://127.0.0.1:${port}`));
  await ask(port);
  await Promise.all([gateway.drain(), once(silent.resume(), "close")]);
});

test.each<[Partial<GatewayOptions>, string]>([
  [{ listen: undefined, advertise: "edge" }, "Add --listen"],
  [{ listen: "7480" }, "--port"],
  [{ certFile: "cert.pem" }, "--key FILE"],
])("%j is refused with the advice %s", async (options, advice) => {
  const hint = expect.stringContaining(advice) as string;
  await expect(listening(options)).rejects.toMatchObject({ name: "SkeinError", hint });
});

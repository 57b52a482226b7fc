import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { syncBuiltinESMExports } from "node:module";
import { createServer as createTcpServer, type AddressInfo, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import tls, { createServer, type ConnectionOptions, type TlsOptions } from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import { certificateFor, fixedServerName, newKey, pinOf } from "./certificate.ts";
import { Dialer, isLoopback } from "./dialer.ts";

const key = newKey();
const pin = pinOf(key);
const refused = { code: "other_cluster", message: expect.stringContaining("was not sent") };

async function listen(server: Server): Promise<URL> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return new URL(`https://127.0.0.1:${(server.address() as AddressInfo).port}`);
}

/** Starts a TLS server that echoes, and counts its connections. */
async function echo(own: string, more: TlsOptions = {}) {
  const seen = { connections: 0, text: "" };
  const server = createServer({ key: own, cert: certificateFor(own), ...more }, (socket) => {
    socket.on("error", () => {}).on("data", (bytes: Buffer) => (seen.text += bytes.toString()));
    socket.pipe(socket);
  });
  server.on("connection", () => seen.connections++);
  return { url: await listen(server), seen };
}

async function say(dialer: Dialer, url: URL): Promise<string> {
  return text((await dialer.dial(url)).end("token"));
}

test("a dialer with a shorter limit gives up on a frozen process by then", async () => {
  const url = await listen(createTcpServer((socket) => socket.on("error", () => {}).resume()));
  await expect(new Dialer({ pin }).limitedTo(500).dial(url)).rejects.toMatchObject({
    message: "no response within 0.5 s on an open connection",
  });
});

test("a certificate is signed by its own key, has the fixed name, and is valid from 1970 to 2049", () => {
  const certificate = new X509Certificate(certificateFor(key));
  expect(certificate.verify(certificate.publicKey)).toBe(true);
  expect(certificate.checkHost(fixedServerName)).toBe(fixedServerName);
  expect(Date.parse(certificate.validFrom)).toBe(0);
  expect(new Date(certificate.validTo).getUTCFullYear()).toBe(2049);
  expect(pinOf(certificate.toString())).toBe(pin);
  expect(certificate.serialNumber.toLowerCase()).toBe(`01${pin}`);
});

test("the first contact carries no byte, and is made only once", async () => {
  const { url, seen } = await echo(key);
  const dialer = new Dialer({ pin });
  expect([await say(dialer, url), await say(dialer, url)]).toEqual(["token", "token"]);
  expect(seen).toEqual({ connections: 3, text: "tokentoken" });
});

test("another key is refused before and after the right one, even if Node is told to trust all", async () => {
  vi.stubEnv("NODE_TLS_REJECT_UNAUTHORIZED", "0");
  onTestFinished(() => void vi.unstubAllEnvs());
  const [right, outsider] = [await echo(key), await echo(newKey())];
  const dialer = new Dialer({ pin });
  await expect(say(dialer, outsider.url)).rejects.toMatchObject(refused);
  await say(dialer, right.url);
  await expect(say(dialer, outsider.url)).rejects.toMatchObject(refused);
  await expect(say(new Dialer(), outsider.url)).rejects.toMatchObject(refused);
  expect(outsider.seen.text).toBe("");
});

test("another key is refused even if the application has patched node:tls to skip its checks", async () => {
  const { connect } = tls;
  const unchecked = (options: ConnectionOptions) =>
    connect({ ...options, rejectUnauthorized: false });
  const install = (replacement: unknown) => {
    Object.assign(tls, { connect: replacement });
    syncBuiltinESMExports();
  };
  install(unchecked);
  onTestFinished(() => install(connect));
  const [right, outsider] = [await echo(key), await echo(newKey())];
  const dialer = new Dialer({ pin });
  await say(dialer, right.url);
  await expect(say(dialer, outsider.url)).rejects.toMatchObject(refused);
});

test("a mocked socket without a certificate is refused, with the likely cause", async () => {
  const mock = vi.spyOn(tls.TLSSocket.prototype, "getPeerX509Certificate");
  mock.mockImplementation(() => {
    throw new TypeError("not a function");
  });
  onTestFinished(() => mock.mockRestore());
  const { url } = await echo(key);
  const hint = expect.stringContaining("mocks sockets");
  await expect(say(new Dialer({ pin }), url)).rejects.toMatchObject({ code: "usage", hint });
});

test("a new certificate for the same key is accepted", async () => {
  const dialer = new Dialer({ pin });
  for (const { url } of [await echo(key), await echo(key)]) {
    expect(await say(dialer, url)).toBe("token");
  }
});

test("a token with a pin goes neither by TLS 1.2 nor by plain HTTP on loopback", async () => {
  const dialer = new Dialer({ pin });
  const old = await echo(key, { maxVersion: "TLSv1.2" });
  const plain = await listen(createHttpServer());
  plain.protocol = "http:";
  await say(dialer, (await echo(key)).url);
  for (const url of [old.url, plain]) await expect(say(dialer, url)).rejects.toMatchObject(refused);
});

test("the cluster's own token trusts the certificate in its directory as soon as that exists", async () => {
  const dir = mkdtempSync(join(tmpdir(), "skein-dialer-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const certificateFile = join(dir, "tls.pem");
  const dialer = new Dialer({ certificateFile });
  const { url } = await echo(key);
  await expect(say(dialer, url)).rejects.toMatchObject(refused);
  writeFileSync(certificateFile, "damaged");
  await expect(say(dialer, url)).rejects.toThrow(certificateFile);
  writeFileSync(certificateFile, certificateFor(key));
  expect(await say(dialer, url)).toBe("token");
});

test("a handshake that gets no answer can be aborted", async () => {
  const stop = new AbortController();
  const server = createTcpServer((socket) => {
    socket.on("error", () => {}).on("data", () => stop.abort());
  });
  const dialing = new Dialer({ pin }).dial(await listen(server), stop.signal);
  await expect(dialing).rejects.toMatchObject({ code: "ECONNABORTED" });
});

test("only addresses of the loopback range count as loopback", () => {
  const loopback = ["127.0.0.1", "127.9.9.9", "::1", "::ffff:127.0.0.1"];
  const others = ["127.0.0.1.example.com", "192.0.2.127", "::10", ""];
  expect([...loopback, ...others].filter(isLoopback)).toEqual(loopback);
});

/** A platform's router: nginx, which terminates TLS and serves one host name. All that it exchanges with masters is recorded. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../../src/lib/port/free-ports.fixture.ts";
import { certificateFor, newKey } from "../../src/lib/tls/certificate.ts";
import { endProcess, until } from "../processes/tools.ts";
import { Relay, type Chunk, type Connection } from "./relay.ts";
import { skipBecause } from "./skips.ts";

export function hasNginx(): boolean {
  return spawnSync("nginx", ["-v"]).status === 0 || skipBecause("nginx is not installed");
}

/** Far below any platform's, so that a test can outlast it. */
export const routerIdleMs = 4_000;

export type Router = Awaited<ReturnType<typeof startRouter>>;

/** `targets` are the masters' public ports. */
export async function startRouter(targets: readonly number[]) {
  const relays = await Promise.all(targets.map((port) => Relay.open(() => port)));
  const recorded = new Map<Connection, Chunk[]>();
  for (const relay of relays) {
    relay.tap = (chunk) => {
      const chunks = recorded.get(chunk.connection) ?? [];
      recorded.set(chunk.connection, chunks);
      chunks.push(chunk);
      chunk.pass();
    };
  }
  const dir = mkdtempSync(join(tmpdir(), "skein-router-"));
  const key = newKey();
  const [usual = 0, sticky = 0, strict = 0] = await freePorts(3);
  const servers = [
    server(usual, "requests", "20m"),
    server(sticky, "connections", "20m"),
    server(strict, "requests", "1m"),
  ];
  writeFileSync(join(dir, "key.pem"), key);
  writeFileSync(join(dir, "cert.pem"), certificateFor(key, "localhost"));
  writeFileSync(join(dir, "nginx.conf"), configuration(relays, servers));
  const child = spawn("nginx", ["-p", dir, "-c", "nginx.conf", "-e", "errors"], {
    stdio: "inherit",
  });
  await once(child, "spawn");
  await until(() => existsSync(join(dir, "pid")));
  return {
    /** Round-robin by request. */
    url: `https://localhost:${usual}`,
    /** All requests of a connection go to one master. */
    stickyUrl: `https://localhost:${sticky}`,
    /** With nginx's default limit on bodies. */
    strictUrl: `https://localhost:${strict}`,
    certificate: join(dir, "cert.pem"),
    /** Both directions of all connections so far. */
    plaintext: () => Buffer.concat([...recorded.values()].flatMap(plaintextOf)),
    async [Symbol.asyncDispose]() {
      await endProcess(child, "SIGKILL");
      for (const relay of relays) relay[Symbol.dispose]();
      rmSync(dir, { recursive: true });
    },
  };
}

/** It needs the right SNI and Host. It rewrites Host and buffers, as nginx does by default. */
function server(port: number, upstream: string, bodyMax: string): string {
  return `
    server { listen 127.0.0.1:${port} ssl default_server; ssl_reject_handshake on; return 421; }
    server { listen 127.0.0.1:${port} ssl; server_name localhost;
      ssl_certificate cert.pem; ssl_certificate_key key.pem;
      location / {
        proxy_pass http://${upstream};
        ${proxySettings}
        client_max_body_size ${bodyMax};
        proxy_read_timeout ${routerIdleMs}ms;
        proxy_set_header Accept-Encoding ""; # the recording must be searchable
      } }`;
}

function configuration(relays: readonly Relay[], servers: readonly string[]): string {
  const masters = relays.map(({ port }) => `server 127.0.0.1:${port} max_fails=0;`).join(" ");
  const http = `
    upstream requests { ${masters} }
    upstream connections { hash $connection; ${masters} }
    ${servers.join("")}`;
  return `daemon off; master_process off; ${nginxConfiguration(http)}`;
}

/** Passes WebSockets on, and retries nothing, so that clients get its error pages. */
export const proxySettings = `
  proxy_http_version 1.1;
  proxy_set_header Upgrade $http_upgrade;
  proxy_set_header Connection $http_connection;
  proxy_next_upstream off;`;

/** Wraps the contents of the `http` block. nginx then writes only to the folder of its option `-p`. */
export function nginxConfiguration(http: string): string {
  const folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
  const paths = folders.map((one) => `${one}_temp_path ${one};`).join(" ");
  // For root, nginx looks up a default group that some systems lack.
  const user = process.getuid?.() === 0 ? "user root root;" : "";
  return `${user} pid pid; events {} http { access_log off; ${paths} ${http} }`;
}

function plaintextOf(chunks: readonly Chunk[]): Buffer[] {
  const from = (side: Chunk["from"]) =>
    Buffer.concat(chunks.filter((one) => one.from === side).map(({ bytes }) => bytes));
  const [sent, received] = [from("client"), from("master")];
  if (received.indexOf("HTTP/1.1 101") === 0) unmask(sent.subarray(sent.indexOf("\r\n\r\n") + 4));
  return [sent, received];
}

/** A client masks its frames (RFC 6455). */
function unmask(frames: Buffer): void {
  for (let at = 0; at + 14 <= frames.length;) {
    let [start, length] = [at + 6, frames.readUInt8(at + 1) & 0x7f];
    if (length === 126) [start, length] = [at + 8, frames.readUInt16BE(at + 2)];
    else if (length === 127) [start, length] = [at + 14, frames.readUInt32BE(at + 6)];
    const payload = frames.subarray(start, start + length);
    payload.set(payload.map((byte, i) => byte ^ frames.readUInt8(start - 4 + (i % 4))));
    at = start + length;
  }
}

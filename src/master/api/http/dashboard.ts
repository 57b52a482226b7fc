// Serves the dashboard's files from dist/dashboard. They hold no secrets, so they need no token. The page
// shows nothing about the cluster without a session (login.ts).
//
// - Only built files are served, by exact path. Nothing is decoded, joined or resolved here.
// - A screen's URL gets index.html. So does a mistyped URL in a browser, and the page reports the mistake.
//   Every other request goes to the API and needs a token.
// - Files in /assets/ have a hash in their name and never change. index.html is always revalidated.
// - The page may connect only to the cluster's masters. It runs no inline script and cannot be framed.
// - A mounted page (mounted.ts) is index.html with its mode, and with the URLs of its files as queries.
// - If the build is missing, the response explains how to make it.

import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import { extname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { gunzipSync } from "node:zlib";
import type { MountMode } from "../../../protocol/access/mount.ts";
import { takesGzip } from "./compression.ts";

const types: Readonly<Record<string, string>> = {
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".svg": "image/svg+xml",
};
/** The first path segment of each screen's URL. */
const screens = new Set([
  "",
  "login",
  "jobs",
  "apps",
  "schedules",
  "services",
  "workers",
  "queues",
  "data",
  "masters",
  "events",
  "incidents",
]);

/** The first path segments that belong to the API, the probes and the assets. */
const notScreens = new Set(["v1", "metrics", "livez", "readyz", "leaderz", "assets"]);

const mountModes: readonly MountMode[] = ["read-only", "read-write"];

interface File {
  readonly type: string;
  readonly bytes: Buffer;
  readonly packed: Buffer | undefined;
  readonly etag: string;
  readonly immutable: boolean;
}

export interface DashboardOptions {
  /** The folder of the build. Defaults to dist/dashboard. */
  readonly dir?: string | undefined;
  /** Origins of the other masters. */
  readonly others: () => readonly string[];
  /** Whether the login screen offers a field for a token. */
  readonly takesTokens: () => boolean;
}

export class Dashboard {
  readonly #dir: string;
  readonly #others: DashboardOptions["others"];
  readonly #takesTokens: () => boolean;
  #files: ReadonlyMap<string, File> | undefined;

  constructor({ dir = builtDir(), others, takesTokens }: DashboardOptions) {
    this.#dir = dir;
    this.#others = others;
    this.#takesTokens = takesTokens;
  }

  /** Returns false, without responding, if the request is not for the dashboard. */
  serve(request: IncomingMessage, response: ServerResponse): boolean {
    const { method, url = "" } = request;
    if (method !== "GET" && method !== "HEAD") return false;
    const path = url.split(/[?#]/, 1)[0] ?? "";
    const step = path.split("/", 2)[1] ?? "";
    const files = this.#read();
    const isStray =
      request.headers["sec-fetch-mode"] === "navigate" && !notScreens.has(step) && !files.has(path);
    const isScreen = screens.has(step) || isStray;
    const file = files.get(isScreen ? "/index.html" : path);
    if (!file && !isScreen) return false;
    setSecurityHeaders(response, this.#others());
    if (path === "/login" && this.#takesTokens()) response.setHeader("skein-login", "token");
    if (file) send(file, request, response);
    else sayMissing(method, response);
    return true;
  }

  /** Like `serve`, for a mounted dashboard. The path of its page is its mode. */
  serveMounted(request: IncomingMessage, response: ServerResponse): boolean {
    const path = request.url?.split("?", 1)[0] ?? "";
    const files = this.#read();
    const mode = mountModes.find((one) => path === `/${one}`);
    const page = files.get("/index.html");
    const file = mode && page ? mountedPage(page, mode) : files.get(path);
    if (!file || file === page) return false;
    // Its page reaches the masters only through the application.
    setSecurityHeaders(response, []);
    send(file, request, response);
    return true;
  }

  /** Caches the build once it exists. */
  #read(): ReadonlyMap<string, File> {
    if (!this.#files?.size) this.#files = readBuild(this.#dir);
    return this.#files;
  }
}

function mountedPage(page: File, mode: MountMode): File {
  const html = page.bytes
    .toString()
    .replace("<html", `<html data-mount="${mode}"`)
    .replaceAll(/ (src|href)="\//g, ' $1="?file=/');
  const bytes = Buffer.from(html);
  return { ...page, bytes, packed: undefined, etag: etagOf(bytes) };
}

function setSecurityHeaders(response: ServerResponse, others: readonly string[]): void {
  // A policy cannot name an IPv6 address, and browsers report each attempt as an error.
  const named = others.filter((origin) => !origin.includes("["));
  const policy = [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self' data: blob:",
    ["connect-src 'self'", ...named].join(" "),
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
  ];
  response.setHeader("content-security-policy", policy.join("; "));
  for (const [name, value] of Object.entries(fixedHeaders)) response.setHeader(name, value);
}

const fixedHeaders = {
  "x-content-type-options": "nosniff",
  "x-frame-options": "DENY",
  "referrer-policy": "no-referrer",
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
};

function send(file: File, { method, headers }: IncomingMessage, response: ServerResponse): void {
  const { type, etag, immutable, packed } = file;
  const bytes = (takesGzip(headers) && packed) || file.bytes;
  response.setHeader(
    "cache-control",
    immutable ? "public, max-age=31536000, immutable" : "no-cache",
  );
  response.appendHeader("vary", "accept-encoding");
  response.setHeader("etag", etag);
  if (headers["if-none-match"] === etag) {
    response.writeHead(304).end();
    return;
  }
  response.writeHead(200, {
    "content-type": type,
    "content-length": bytes.length,
    ...(bytes === packed && { "content-encoding": "gzip" }),
  });
  response.end(method === "HEAD" ? undefined : bytes);
}

function sayMissing(method: string, response: ServerResponse): void {
  const text =
    "The dashboard has not been built. In a clone of the repository, run: npm run build\n" +
    "The API is at /v1, and `skein status` shows the cluster in a terminal.\n";
  response.writeHead(503, {
    "content-type": "text/plain; charset=utf-8",
    "cache-control": "no-store",
  });
  response.end(method === "HEAD" ? undefined : text);
}

/** Reads the whole build into memory. It is smaller than a megabyte. */
function readBuild(dir: string): ReadonlyMap<string, File> {
  const files = new Map<string, File>();
  if (!existsSync(join(dir, "index.html"))) return files;
  for (const folder of ["", "assets"]) {
    if (!existsSync(join(dir, folder))) continue;
    for (const entry of readdirSync(join(dir, folder), { withFileTypes: true })) {
      const name = entry.name.replace(/\.gz$/, "");
      const type = types[extname(name)];
      if (!entry.isFile() || type === undefined) continue;
      const stored = readFileSync(join(dir, folder, entry.name));
      const packed = name === entry.name ? undefined : stored;
      const bytes = packed ? gunzipSync(packed) : stored;
      files.set(`/${folder === "" ? "" : `${folder}/`}${name}`, {
        type,
        bytes,
        packed,
        etag: etagOf(bytes),
        immutable: folder === "assets",
      });
    }
  }
  return files;
}

function etagOf(bytes: Buffer): string {
  return `"${createHash("sha256").update(bytes).digest("base64url").slice(0, 22)}"`;
}

/** Finds dist/dashboard, whether this file runs from dist or from src. */
function builtDir(): string {
  const beside = fileURLToPath(new URL("../../../dashboard/", import.meta.url));
  const fromSource = fileURLToPath(new URL("../../../../dist/dashboard/", import.meta.url));
  return existsSync(beside) ? beside : fromSource;
}

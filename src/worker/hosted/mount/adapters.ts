// `worker.dashboard`: checks its options, and adapts the handler (mount.ts) to each framework without importing any.

import type { IncomingMessage, ServerResponse } from "node:http";
import { asError } from "../../../lib/as-error.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Connect } from "../hosted-jobs.ts";
import type { DashboardOptions, MountedDashboard } from "../types.ts";
import { respond, type Incoming, type Mount } from "./mount.ts";

/** The largest body is an event, in which each character may be escaped as six. */
const bodyBytesMax = 6 * limits.jobEventBytesMax;

interface FastifyScope {
  removeAllContentTypeParsers(): void;
  addContentTypeParser(type: string, parse: (request: unknown, body: unknown) => unknown): void;
  all(path: string, handler: (request: FastifyRequest, reply: FastifyReply) => unknown): void;
}

interface FastifyRequest {
  readonly raw: IncomingMessage;
  readonly body?: AsyncIterable<Uint8Array>;
}

interface FastifyReply {
  readonly raw: ServerResponse;
  code(status: number): this;
  headers(headers: object): this;
  send(body: Uint8Array): this;
}

/** @throws SkeinError `invalid` */
export function mountDashboard(
  app: string,
  connect: Connect,
  options: DashboardOptions,
): MountedDashboard {
  const mount = { app, connect, ...checkedOptions(options) };
  const fetch = (request: Request) => serveFetch(mount, request, request);
  // The casts are safe for the documented use. The public types are loose, so that they fit every version of a framework.
  const middleware = (request: object, response: object, next: (error: Error) => void) => {
    serveExpress(mount, request as IncomingMessage, response as ServerResponse).catch(
      // Express would take a thrown "route" or undefined as a request to continue.
      (error: unknown) => next(asError(error)),
    );
  };
  const forms: Omit<MountedDashboard, never> = {
    fastify: async (scope) => addToFastify(mount, scope as FastifyScope),
    hono: (context) => serveFetch(mount, context, context.req.raw, () => context.req.text()),
    GET: fetch,
    POST: fetch,
    PATCH: fetch,
    DELETE: fetch,
  };
  return Object.assign(middleware, forms);
}

function checkedOptions(options: DashboardOptions): Pick<Mount, "authorize" | "mode"> {
  if (typeof options?.authorize !== "function") {
    throw new SkeinError("invalid", "The dashboard needs the option authorize, a function.", {
      hint: "It shows the jobs of every tenant. Pass { authorize: (request) => request.user?.isAdmin === true }.",
    });
  }
  const { readOnly = true } = options;
  if (typeof readOnly !== "boolean") {
    const hint = "Pass false to allow changes.";
    throw new SkeinError("invalid", "The option readOnly is not a boolean.", { hint });
  }
  const authorize = (request: unknown) => options.authorize(request);
  return { authorize, mode: readOnly ? "read-only" : "read-write" };
}

async function serveExpress(
  mount: Mount,
  request: IncomingMessage & { readonly body?: unknown },
  response: ServerResponse,
): Promise<void> {
  const { status, headers, body } = await respond(mount, {
    ...fromNode(request, response),
    original: request,
    body: async () => (request.readableEnded ? parsedText(request.body) : textOf(request)),
  });
  response.writeHead(status, { ...headers, "content-length": body.length }).end(body);
}

/** The page's bodies have a type that parsers skip, unless the application makes them take every type. */
function parsedText(body: unknown): string {
  if (typeof body === "string" || Buffer.isBuffer(body)) return body.toString();
  const hint = "Mount the dashboard before the middleware that reads request bodies.";
  if (body === undefined)
    throw new SkeinError("invalid", "The application has discarded the request's body.", { hint });
  return JSON.stringify(body, (_key, value: unknown) => {
    if (typeof value !== "number" || Math.abs(value) <= Number.MAX_SAFE_INTEGER) return value;
    const message = "The application's body parser may have rounded a large number.";
    throw new SkeinError("invalid", message, { hint });
  });
}

/** The parsers of a plugin's scope do not affect the application's other routes. */
function addToFastify(mount: Mount, scope: FastifyScope): void {
  scope.removeAllContentTypeParsers();
  scope.addContentTypeParser("*", async (_request, stream) => stream);
  scope.all("/", async (request, reply) => {
    const { status, headers, body } = await respond(mount, {
      ...fromNode(request.raw, reply.raw),
      original: request,
      body: () => textOf(request.body),
    });
    return reply.code(status).headers(headers).send(Buffer.from(body));
  });
}

function fromNode(
  { method = "", url = "", headers }: IncomingMessage,
  response: ServerResponse,
): Omit<Incoming, "original" | "body"> {
  const left = new AbortController();
  response.once("close", () => response.writableEnded || left.abort());
  // HTTP/2 has no Host header.
  const header = (name: string) =>
    (headers[name] ?? (name === "host" ? headers[":authority"] : undefined))?.toString();
  return { method, url, header, signal: left.signal };
}

/** `usedText` returns a body that a middleware has read. */
async function serveFetch(
  mount: Mount,
  original: unknown,
  request: Request,
  usedText = () => request.text(),
): Promise<Response> {
  const { method, url, signal } = request;
  const { status, headers, body } = await respond(mount, {
    original,
    method,
    url,
    signal,
    header: (name) =>
      request.headers.get(name) ?? (name === "host" ? new URL(url).host : undefined),
    body: () => (request.bodyUsed ? usedText() : textOf(request.body)),
  });
  return new Response(Buffer.from(body), { status, headers });
}

async function textOf(stream: AsyncIterable<Uint8Array> | null | undefined): Promise<string> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of stream ?? []) {
    size += chunk.length;
    // Leaving the loop would close the connection before the refusal.
    if (size <= bodyBytesMax) chunks.push(chunk);
  }
  if (size <= bodyBytesMax) return Buffer.concat(chunks).toString();
  throw new SkeinError("too_large", `The request's body exceeds ${bodyBytesMax} bytes.`, {
    hint: "Send a smaller value.",
  });
}

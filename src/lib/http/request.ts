// Describes an HTTP request, and encodes its head (RFC 9112).

/** A request waits for 100 Continue, for the server to read a stream, for the response's head, and for its body. */
export type Phase = "continue" | "upload" | "head" | "body";

/** The names are in lower case. */
export type HttpHeaders = Readonly<Record<string, string | string[] | undefined>>;

export interface HttpRequest {
  readonly origin: string;
  readonly method: string;
  readonly path: string;
  readonly headers?: HttpHeaders | undefined;
  /** A stream is read only on an open connection, and with the header `expect` only after 100 Continue. */
  readonly body?: string | Uint8Array | AsyncIterable<Uint8Array> | undefined;
  readonly signal?: AbortSignal | undefined;
  /** The request fails if the server is silent for this long. The default is 0, which means no limit. */
  readonly silenceMs?: number;
  /** Overrides `silenceMs` for single phases. */
  readonly silenceMsIn?: Readonly<Partial<Record<Phase, number>>>;
  /**
   * The request follows a timeout, so it avoids the connections that were already open, even if that exceeds the pool's
   * limit.
   */
  readonly fresh?: boolean | undefined;
  /** Called before the first byte is written. Until then, nobody can have seen the request. It disables resends. */
  readonly onSend?: () => void;
}

/**
 * Marks a refusal by one of several instances behind an address. The request had no effect, and another instance may
 * serve it.
 */
export const resendHeader = "skein-resend";
/** Only a master of the database with this id may serve the request. Any other responds with 421 (M12). */
export const databaseHeader = "skein-database";
/** Marks every response of a port whose traffic a proxy can read. */
export const proxiedHeader = "skein-proxied";

/** No server would accept the request. The message never quotes a header's value, which may be a token. */
export class InvalidRequest extends Error {}

/** Common firewalls block a request without one. A bundle cannot read package.json, so a test compares the versions. */
const userAgent = "skein/0.12.0";
const word = /^[!#$%&'*+.^_`|~\w-]+$/;
const target = /^\/[\x21-\xff]*$/;
const fieldValue = /^[\t\x20-\x7e\x80-\xff]*$/;
const methodsWithBody = new Set(["POST", "PUT", "PATCH"]);
const ofOneHop = new Set(["connection", "keep-alive", "te", "transfer-encoding", "upgrade"]);

/** The headers that a proxy passes on. */
export function endToEnd(headers: HttpHeaders): HttpHeaders {
  return Object.fromEntries(Object.entries(headers).filter(([name]) => !ofOneHop.has(name)));
}

/** Returns text to be written as Latin-1. @throws InvalidRequest */
export function encodeHead(request: HttpRequest, host: string): string {
  const { method, path, headers = {} } = request;
  if (!word.test(method) || !target.test(path))
    throw new InvalidRequest("the request's method or path contains an invalid character");
  let head = `${method} ${path} HTTP/1.1\r\n`;
  if (headers["host"] === undefined) head += `host: ${host}\r\n`;
  if (headers["user-agent"] === undefined) head += `user-agent: ${userAgent}\r\n`;
  // Without this, a router may compress the response.
  if (headers["accept-encoding"] === undefined) head += "accept-encoding: identity\r\n";
  for (const [name, value] of Object.entries(headers)) {
    if (value === undefined || /^(content-length|transfer-encoding)$/i.test(name)) continue;
    for (const one of Array.isArray(value) ? value : [value]) {
      if (!word.test(name) || !fieldValue.test(one))
        throw new InvalidRequest(
          `the header ${JSON.stringify(name)} contains an invalid character`,
        );
      head += `${name}: ${one}\r\n`;
    }
  }
  return `${head}${framingOf(request)}\r\n`;
}

function framingOf(request: HttpRequest): string {
  const { method, body } = request;
  if (body === undefined && !methodsWithBody.has(method)) return "";
  const declared = declaredLength(request);
  const length = isStream(body) ? declared : Buffer.byteLength(body ?? "");
  if (length === undefined) return "transfer-encoding: chunked\r\n";
  if (length !== (declared ?? length)) throw wrongLength();
  return `content-length: ${length}\r\n`;
}

export function declaredLength({ headers }: HttpRequest): number | undefined {
  const text = headers?.["content-length"];
  if (text === undefined) return undefined;
  if (!/^\d{1,15}$/.test(String(text))) throw wrongLength();
  return Number(text);
}

export function isStream(body: HttpRequest["body"]): body is AsyncIterable<Uint8Array> {
  return typeof body === "object" && !ArrayBuffer.isView(body);
}

export function wrongLength(): InvalidRequest {
  return new InvalidRequest("the length of the request's body does not match its content-length");
}

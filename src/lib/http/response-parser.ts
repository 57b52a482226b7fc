// Parses HTTP/1.1 responses (RFC 9112). It is strict: where two readers could disagree about
// the end of a response, the next caller on the connection might get the rest of it.
//
// Node exposes its parser only through its client, which pool.ts cannot use. http-parser-js 0.5 accepts 8 of 11 malformed
// responses from this file's tests, such as one with a line feed in a header's value.

export interface ResponseHead {
  readonly status: number;
  readonly reason: string;
  /** Alternating names and values, as received. */
  readonly fields: readonly string[];
  /** The names in lower case, one for each pair. */
  readonly names: readonly string[];
  /** The value of `Connection` in lower case, or "". */
  readonly connection: string;
}

/** What one piece of input held. */
export interface Parsed {
  /** Responses such as 103, which come before the final one. */
  interim: ResponseHead[] | undefined;
  head: ResponseHead | undefined;
  body: Buffer | undefined;
  isComplete: boolean;
  /** The bytes after the end of the response. After a 101 they belong to the new protocol. */
  rest: Buffer | undefined;
}

/** Its message completes the sentence "The response is not valid HTTP:". */
export class MalformedResponse extends Error {}

type State = "head" | "sized" | "untilClose" | "size" | "chunk" | "chunkEnd" | "trailer" | "done";

const statusLine = /^HTTP\/1\.[01] [1-9]\d\d(?: [\t\x20-\x7e\x80-\xff]*)?$/;
const fieldLine = /^[!#$%&'*+.^_`|~\w-]+:[\t\x20-\x7e\x80-\xff]*$/;
const sizeLine = /^([\da-f]{1,12})[ \t]*(?:;[\t\x20-\x7e\x80-\xff]*)?$/i;
const lineEnd = Buffer.from("\r\n");
const headEnd = Buffer.from("\r\n\r\n");

/** Parses one response. */
export class ResponseParser {
  readonly #isForHead: boolean;
  readonly #headBytesMax: number;
  #state: State = "head";
  /** The beginning of a head or a line whose end has not come yet. */
  #held: Buffer | undefined;
  /** The bytes that are missing of the body or of the chunk. */
  #left = 0;
  #keepsAlive = false;

  /** The response to a HEAD has no body, whatever its fields say. */
  constructor(isForHead: boolean, headBytesMax: number) {
    this.#headBytesMax = headBytesMax;
    this.#isForHead = isForHead;
  }

  /** Whether the server takes another request on this connection. */
  get keepsAlive(): boolean {
    return this.#keepsAlive;
  }

  /** Whether the end of the connection is the regular end of this response. */
  get endsWithConnection(): boolean {
    return this.#state === "untilClose";
  }

  /** @throws MalformedResponse */
  push(bytes: Buffer): Parsed {
    const input = this.#held ? Buffer.concat([this.#held, bytes]) : bytes;
    this.#held = undefined;
    const parsed: Parsed = {
      interim: undefined,
      head: undefined,
      body: undefined,
      isComplete: false,
      rest: undefined,
    };
    const pieces: Buffer[] = [];
    let at = 0;
    while (at < input.length && this.#state !== "done") {
      const state = this.#state;
      const isData = state === "sized" || state === "chunk" || state === "untilClose";
      at = isData ? this.#readData(input, at, pieces) : this.#readText(input, at, parsed);
    }
    parsed.body = pieces.length > 1 ? Buffer.concat(pieces) : pieces[0];
    parsed.isComplete = this.#state === "done";
    if (at < input.length) parsed.rest = input.subarray(at);
    return parsed;
  }

  #readData(input: Buffer, at: number, pieces: Buffer[]): number {
    const end = Math.min(input.length, at + this.#left);
    pieces.push(input.subarray(at, end));
    this.#left -= end - at;
    if (this.#left === 0) this.#state = this.#state === "chunk" ? "chunkEnd" : "done";
    return end;
  }

  #readText(input: Buffer, at: number, parsed: Parsed): number {
    const isHead = this.#state === "head";
    const mark = isHead ? headEnd : lineEnd;
    const end = input.indexOf(mark, at);
    if ((end < 0 ? input.length : end + mark.length) - at > this.#headBytesMax) {
      const what = isHead ? "its headers exceed" : "a line in its chunked encoding exceeds";
      throw new MalformedResponse(`${what} ${this.#headBytesMax / 1_024} KiB`);
    }
    if (end < 0) {
      this.#held = input.subarray(at);
      if (isHead) checkBeginning(this.#held);
      return input.length;
    }
    const text = input.toString("latin1", at, end);
    if (isHead) this.#takeHead(text, parsed);
    else this.#takeLine(text);
    return end + mark.length;
  }

  #takeHead(text: string, parsed: Parsed): void {
    const head = parseHead(text);
    const { status, connection } = head;
    if (status < 200 && status !== 101) return void (parsed.interim ??= []).push(head);
    parsed.head = head;
    const length = bodyLength(head);
    if (this.#isForHead || status === 101 || status === 204 || status === 304 || length === 0) {
      this.#state = "done";
    } else if (length === "chunked") this.#state = "size";
    else {
      this.#state = length === Infinity ? "untilClose" : "sized";
      this.#left = length;
    }
    const isOld = text.startsWith("HTTP/1.0");
    const staysOpen = isOld ? connection.includes("keep-alive") : !connection.includes("close");
    this.#keepsAlive = staysOpen && this.#state !== "untilClose";
  }

  #takeLine(line: string): void {
    if (this.#state === "size") {
      const size = sizeLine.exec(line)?.[1];
      if (size === undefined) throw new MalformedResponse("a chunk does not begin with its size");
      this.#left = Number.parseInt(size, 16);
      this.#state = this.#left === 0 ? "trailer" : "chunk";
    } else if (this.#state === "chunkEnd") {
      if (line !== "") throw new MalformedResponse("a chunk is longer than its declared size");
      this.#state = "size";
    } else if (line === "") this.#state = "done";
    else if (!fieldLine.test(line)) throw new MalformedResponse("a trailer is malformed");
  }
}

/**
 * Rejects a bad start of a head early. Otherwise the parser would wait forever for a server that speaks another
 * protocol, or that uses the wrong line endings.
 */
function checkBeginning(held: Buffer): void {
  if (!"HTTP/1.".startsWith(held.toString("latin1", 0, 7))) throw noStatusLine();
  const feed = held.indexOf(0x0a);
  if (feed > 0 && held[feed - 1] !== 0x0d) throw noStatusLine();
}

function noStatusLine(): MalformedResponse {
  return new MalformedResponse("it does not begin with a status line that ends in CR LF");
}

function parseHead(text: string): ResponseHead {
  const lines = text.split("\r\n");
  const first = lines[0] ?? "";
  if (!statusLine.test(first)) throw noStatusLine();
  const fields: string[] = [];
  const names: string[] = [];
  let connection = "";
  for (let n = 1; n < lines.length; n++) {
    const line = lines[n] ?? "";
    if (!fieldLine.test(line)) throw new MalformedResponse(`its header line ${n} is malformed`);
    const colon = line.indexOf(":");
    const name = line.slice(0, colon);
    const value = valueOf(line, colon + 1);
    const lower = name.toLowerCase();
    if (lower === "connection") connection += (connection && ",") + value.toLowerCase();
    fields.push(name, value);
    names.push(lower);
  }
  return { status: Number(first.slice(9, 12)), reason: first.slice(13), fields, names, connection };
}

/** `trim` would also remove the byte 0xA0, with which many UTF-8 characters end. */
function valueOf(line: string, from: number): string {
  let [start, end] = [from, line.length];
  while (start < end && line.charCodeAt(start) <= 0x20) start++;
  while (end > start && line.charCodeAt(end - 1) <= 0x20) end--;
  return line.slice(start, end);
}

/** Infinity means that the body ends with the connection. */
function bodyLength({ names, fields }: ResponseHead): number | "chunked" {
  let length: number | "chunked" = Infinity;
  for (let n = 0; n < names.length; n++) {
    const isLength = names[n] === "content-length";
    if (!isLength && names[n] !== "transfer-encoding") continue;
    if (length !== Infinity) throw new MalformedResponse("it specifies its length twice");
    const value = fields[2 * n + 1] ?? "";
    if (isLength && /^\d{1,15}$/.test(value)) length = Number(value);
    else if (isLength) throw new MalformedResponse("its Content-Length is not a number");
    else if (value.toLowerCase() === "chunked") length = "chunked";
    else throw new MalformedResponse("its Transfer-Encoding is not chunked");
  }
  return length;
}

import { validateHeaderName, validateHeaderValue } from "node:http";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { MalformedResponse, ResponseParser } from "./response-parser.ts";

const head = (...lines: string[]) => `${lines.join("\r\n")}\r\n\r\n`;

/** Feeds the text in pieces of the given sizes, which repeat. */
function parse(text: string, sizes: readonly number[] = [Infinity]) {
  const parser = new ResponseParser(false, 32 * 1024);
  const bytes = Buffer.from(text, "latin1");
  const got = { status: 0, fields: [] as readonly string[], body: "", rest: "", isComplete: false };
  for (let [at, n] = [0, 0]; at < bytes.length; n++) {
    const piece = bytes.subarray(at, at + (sizes[n % sizes.length] ?? 1));
    at += piece.length;
    const parsed = parser.push(piece);
    if (parsed.head) [got.status, got.fields] = [parsed.head.status, parsed.head.fields];
    got.body += parsed.body?.toString("latin1") ?? "";
    got.rest += parsed.rest?.toString("latin1") ?? "";
    got.isComplete = parsed.isComplete;
  }
  return { ...got, keepsAlive: parser.keepsAlive };
}

const ok = (...fields: string[]) => head("HTTP/1.1 200 OK", ...fields);
const chunked = ok("Transfer-Encoding: chunked");

describe("a response", () => {
  it.each([
    ["a negative length", ok("Content-Length: -1")],
    ["a list of lengths", ok("Content-Length: 1, 1")],
    ["two lengths", ok("Content-Length: 1", "Content-Length: 1")],
    ["another encoding", ok("Transfer-Encoding: gzip, chunked")],
    ["a space before a colon", ok("Content-Length : 1")],
    ["a folded line", ok("A: b", " c")],
    ["a line feed in a value", ok("A: b\nContent-Length: 1")],
    ["bare line feeds", "HTTP/1.1 200 OK\n\n"],
    ["a status below 100", head("HTTP/1.1 099 Low")],
    ["headers without end", `HTTP/1.1 200 OK\r\nA: ${"b".repeat(40_000)}`],
    ["a size without end", chunked + "0".repeat(40_000)],
    ["a size with a prefix", `${chunked}0x2\r\nab\r\n`],
    ["a chunk that is too long", `${chunked}2\r\nabc\r\n`],
  ])("is malformed with %s", (_, text) => {
    expect(() => parse(text)).toThrow(MalformedResponse);
  });

  it.each([204, 304])("with the status %d has no body, whatever its length", (status) => {
    const text = head(`HTTP/1.1 ${status}`, "Content-Length: 9");
    expect(parse(text)).toMatchObject({ isComplete: true, body: "", keepsAlive: true });
  });

  it.each([
    [ok("Content-Length: 0", "Connection: Close"), false],
    [ok(), false],
    [head("HTTP/1.0 200 OK", "Content-Length: 0"), false],
    [head("HTTP/1.0 200 OK", "Content-Length: 0", "Connection: keep-alive"), true],
  ])("says whether its connection stays: %j", (text, keepsAlive) => {
    expect(parse(text).keepsAlive).toBe(keepsAlive);
  });
});

describe("the parser, with random input", () => {
  const byte = fc.oneof(
    fc.constantFrom(..."\r\n0a:; ".split("")),
    fc.nat(255).map((code) => String.fromCharCode(code)),
  );
  const sizes = fc.array(fc.integer({ min: 1, max: 60 }), { minLength: 1 });
  const response = fc
    .tuple(
      fc.array(fc.string({ unit: byte, minLength: 1, maxLength: 40 })),
      fc.boolean(),
      fc.boolean(),
    )
    .map(([chunks, isChunked, hasHint]) => {
      const body = chunks.join("");
      const framed = chunks.map((one) => `${one.length.toString(16)};a=b\r\n${one}\r\n`).join("");
      const text = isChunked
        ? `${chunked}${framed}0\r\nSum: 1\r\n\r\n`
        : ok("A:\t\xa0 ", `Content-Length: ${body.length}`) + body;
      return { text: (hasHint ? head("HTTP/1.1 103 Hints", "Link: a") : "") + text, body };
    });
  const runs = { numRuns: 3_000 };

  it("finds the body and the end, however the bytes are split", async () => {
    const property = fc.property(response, sizes, ({ text, body }, split) => {
      const whole = { status: 200, body, isComplete: true, rest: "HTTP/1.1 next" };
      expect(parse(text + whole.rest, split)).toMatchObject(whole);
      expect(parse(text.slice(0, -1), split).isComplete).toBe(false);
    });
    await fc.assert(property, runs);
  });

  it("refuses a damaged response, or reads it the same way in any split, with fields that Node takes", async () => {
    const damages = fc.array(
      fc.tuple(fc.nat(150), fc.nat(2), fc.string({ unit: byte, maxLength: 2 })),
      {
        maxLength: 3,
      },
    );
    const property = fc.property(response, damages, sizes, ({ text }, changes, split) => {
      const damaged = changes.reduce(
        (sofar, [at, cut, put]) => sofar.slice(0, at) + put + sofar.slice(at + cut),
        text,
      );
      const whole = outcomeOf(damaged, [Infinity]);
      expect(outcomeOf(damaged, split)).toEqual(whole);
      const fields = whole?.fields ?? [];
      for (let n = 0; n < fields.length; n += 2) {
        validateHeaderName(fields[n] ?? "");
        validateHeaderValue("any", fields[n + 1] ?? "");
      }
    });
    await fc.assert(property, runs);
  });
});

function outcomeOf(text: string, sizes: readonly number[]) {
  try {
    return parse(text, sizes);
  } catch (error) {
    if (error instanceof MalformedResponse) return undefined;
    throw error;
  }
}

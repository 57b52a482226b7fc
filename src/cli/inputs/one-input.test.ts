import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { afterAll, describe, expect, test } from "vitest";
import { fakeCluster, fakeIo, wordsOf } from "../fakes.fixture.ts";
import { runCli } from "../program.ts";

const sent: string[] = [];
const cluster = await fakeCluster({
  "GET /v1/version": () => ({}),
  "POST /v1/enqueue": ({ body }) => {
    sent.push(body);
    return { items: [{ id: "1", jobId: "4f2a91c0aabbccdd", created: true, state: "waiting" }] };
  },
  "POST /v1/jobs/4f2a/events/paid": ({ body }) => {
    sent.push(body);
    return { outcome: "accepted" };
  },
});
const folder = mkdtempSync(join(tmpdir(), "skein-saved-"));
afterAll(async () => {
  rmSync(folder, { recursive: true });
  await cluster[Symbol.asyncDispose]();
});

/** The body is undefined if no request was sent. */
async function skein(line: string, piped: string | Buffer = "") {
  const io = fakeIo({ env: { SKEIN_URL: cluster.url, SKEIN_TOKEN: "secret" } });
  const stdin = Object.assign(Readable.from([Buffer.from(piped)]), { isTTY: false });
  const code = await runCli(wordsOf(line), { ...io, stdin });
  return { code, said: io.text.stderr, body: sent.splice(0)[0] };
}

const inputIn = (body = "") => JSON.parse(body).jobs[0].input;
const order = { street: "Große Bleichen 7", lines: [1, 2] };
const json = `${JSON.stringify(order, null, 2)}\n`;
const wide = Buffer.from(`\ufeff${json}`, "utf16le");

describe("the input on stdin", () => {
  test.for([
    ["with a byte order mark and CRLF", `\ufeff${json.replaceAll("\n", "\r\n")}`],
    ["in UTF-16", wide],
    ["in big-endian UTF-16", Buffer.from(wide).swap16()],
  ] as const)("arrives unchanged %s", async ([, piped]) => {
    const { said, body } = await skein("enqueue ship -", piped);
    expect([inputIn(body), said]).toEqual([order, ""]);
  });

  test("is refused in another encoding, unless that is given", async () => {
    for (const bytes of [Buffer.from(json, "latin1"), Buffer.from("[1]", "utf16le")])
      expect((await skein("enqueue ship -", bytes)).said).toContain("--encoding");
    const cyrillic = Buffer.from([0x22, 0xcc, 0xee, 0xf1, 0xea, 0xe2, 0xe0, 0x22]);
    expect((await skein("enqueue ship -", cyrillic)).said).toContain("--encoding");
    const named = await skein("enqueue ship - --encoding windows-1251", cyrillic);
    expect(inputIn(named.body)).toBe("Москва");
  });

  test.for([
    ["stdin is empty", ""],
    ["stdin is empty", "\ufeff\r\n"],
    ["begins with a comment", `// order 7\n${json}`],
    ["begins with a comment", `# a\r\n\r\n/* b\n c */ [1]`],
    ["trailing comma on line 2", '{\n"a": 1,\n}'],
    ["exactly one JSON value", '{"a": 1}\n{"a": 2}\n'],
  ] as const)("creates no job, and the error says: %s (%#)", async ([why, piped]) => {
    const said = expect.stringContaining(why);
    expect(await skein("enqueue ship -", piped)).toEqual({ code: 2, said, body: undefined });
  });

  test("is a string with a notice if it is other text", async () => {
    const notes = "# Notes\n[the order](https://example.com)\n";
    const { said, body } = await skein("enqueue ship -", notes);
    expect([inputIn(body), said]).toEqual([notes, expect.stringContaining("as a string")]);
  });
});

test.for(["enqueue ship", "job send 4f2a paid"])(
  "skein %s keeps the digits of a 64-bit id, and rejects a tag",
  async (command) => {
    const value = '{"ids":[9007199254740993,7]}';
    expect((await skein(`${command} '${value}'`)).body).toContain(value);
    expect((await skein(`${command} '{"$skein":"Map"}'`)).said).toContain("reserved");
  },
);

test.for(["enqueue ship", "job send 4f2a paid"])(
  "skein %s refuses an argument that was not UTF-8, and accepts the escaped replacement character",
  async (command) => {
    const said = expect.stringContaining("not valid UTF-8");
    expect(await skein(`${command} 'K\ufffdln'`)).toEqual({ code: 2, said, body: undefined });
    expect((await skein(`${command} '"K\\ufffdln"'`)).body).toContain("K\ufffdln");
  },
);

test("a token file may be in UTF-16, as PowerShell writes it", async () => {
  const file = join(folder, "token");
  writeFileSync(file, Buffer.from("\ufeffsecret\r\n", "utf16le"));
  const byFlag = fakeIo({ env: { SKEIN_URL: cluster.url } });
  const byVariable = fakeIo({ env: { SKEIN_URL: cluster.url, SKEIN_TOKEN_FILE: file } });
  expect(await runCli(["enqueue", "ship", "--token-file", file], byFlag)).toBe(0);
  expect(await runCli(["enqueue", "ship"], byVariable)).toBe(0);
  const tokens = cluster.requests.slice(-4).map(({ token }) => token);
  expect(new Set(tokens)).toEqual(new Set(["Bearer secret"]));
});

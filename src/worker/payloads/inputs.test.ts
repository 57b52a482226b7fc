import { createHash } from "node:crypto";
import { mkdtemp, readdir, readFile, rm, utimes, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { silentLog } from "../../lib/log.ts";
import { Dialer } from "../../lib/tls/dialer.ts";
import { limits } from "../../protocol/limits.ts";
import { jobOf } from "../agent/agent.fixture.ts";
import { FakeMaster } from "../sessions/master.fixture.ts";
import { spliced } from "../sessions/splice.ts";
import { Bundles } from "./bundles.ts";
import { InputResolver, type ResolvedInput } from "./inputs.ts";
import { MasterHttp } from "./master-http.ts";
import { smallDownloads } from "./small-payloads.ts";
import { problemText } from "../../protocol/responses.fixture.ts";

let master: FakeMaster;
let http: MasterHttp;
let folder: string;
let asked: string[];
let leads: boolean;

beforeEach(async () => {
  master = await FakeMaster.start();
  folder = await mkdtemp(join(tmpdir(), "skein-inputs-"));
  asked = [];
  leads = true;
  http = new MasterHttp({
    dialer: new Dialer(),
    urls: { leader: () => (leads ? master.url : undefined), all: () => [master.url] },
    token: "secret",
    log: silentLog,
  });
});
afterEach(async () => {
  await http[Symbol.asyncDispose]();
  await master[Symbol.asyncDispose]();
  await rm(folder, { recursive: true });
});

function serve(answers: Record<string, string | number>): void {
  master.http = (request, response) => {
    asked.push(request.url ?? "");
    const answer = answers[request.url ?? ""] ?? 404;
    if (typeof answer === "number")
      response.writeHead(answer).end(problemText(answer === 404 ? "not_found" : "conflict"));
    else response.end(answer);
  };
}

const hashOf = (text: string): string => createHash("sha256").update(text).digest("hex");
const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

function resolve(inputs: InputResolver, reference: unknown): Promise<ResolvedInput> {
  const line = new TextEncoder().encode(`@${JSON.stringify(reference)}`);
  return new Promise((done) => void inputs.resolve(jobOf(1), line, done));
}

const upstream = "00000000000000aa";

test("results of another job are put in as the bytes they are", async () => {
  serve({ [`/v1/jobs/${upstream}/results`]: '{"a": 1.0}\n"b"\n[3]\n' });
  const inputs = new InputResolver(http, silentLog);
  const value = { frames: { $skein: 0 }, title: "film", all: [{ $skein: 0 }] };
  const resolved = await resolve(inputs, { value, refs: [{ job: upstream }] });
  if (resolved.kind !== "input") throw new Error(resolved.message);
  const list = '[{"a": 1.0},"b",[3]]';
  expect(textOf(resolved.input)).toBe(`{"frames":${list},"title":"film","all":[${list}]}`);
});

test("many tasks that share an upstream fetch it once", async () => {
  serve({ [`/v1/jobs/${upstream}/results`]: "1\n2\n" });
  const inputs = new InputResolver(http, silentLog);
  const reference = { value: { $skein: 0 }, refs: [{ job: upstream }] };
  const all = await Promise.all(Array.from({ length: 20 }, () => resolve(inputs, reference)));
  await resolve(inputs, reference);
  expect(all.every(({ kind }) => kind === "input")).toBe(true);
  expect(asked).toHaveLength(1);
});

test("one task's result is one line", async () => {
  serve({ [`/v1/jobs/${upstream}/results?from=5`]: '"five"\n"six"\n' });
  const inputs = new InputResolver(http, silentLog);
  const reference = { value: { $skein: 0 }, refs: [{ job: upstream, task: 5 }] };
  const resolved = await resolve(inputs, reference);
  expect(resolved.kind === "input" && textOf(resolved.input)).toBe('"five"');
});

test("a stored input is fetched by its hash", async () => {
  const text = '{"large":true}\n';
  const hash = hashOf(text);
  serve({ [`/v1/payloads/${hash}`]: text });
  const inputs = new InputResolver(http, silentLog);
  const resolved = await resolve(inputs, { stored: { hash, size: text.length } });
  expect(resolved.kind === "input" && textOf(resolved.input)).toBe('{"large":true}');
});

test("what the leader does not have is gone", async () => {
  serve({});
  const resolved = await resolve(new InputResolver(http, silentLog), {
    stored: { hash: "a".repeat(64), size: 1 },
  });
  expect(resolved.kind).toBe("gone");
});

test("a reference that is no JSON ends its attempt", async () => {
  const line = new TextEncoder().encode("@{");
  const resolved = await new Promise<ResolvedInput>(
    (done) => void new InputResolver(http, silentLog).resolve(jobOf(1), line, done),
  );
  expect(resolved.kind).toBe("gone");
});

test("only the leader's word that something is gone counts", async () => {
  serve({});
  leads = false;
  const inputs = new InputResolver(http, silentLog);
  const resolved = resolve(inputs, { stored: { hash: "a".repeat(64), size: 1 } });
  await master.until(() => asked.length >= 2);
  leads = true;
  expect((await resolved).kind).toBe("gone");
});

test("a master that fails is asked again", async () => {
  let left = 2;
  master.http = (_request, response) => {
    if (left-- > 0) response.writeHead(503).end();
    else response.end("1\n");
  };
  const reference = { value: { $skein: 0 }, refs: [{ job: upstream }] };
  const resolved = await resolve(new InputResolver(http, silentLog), reference);
  expect(resolved.kind).toBe("input");
});

test("an input that is too large with what it names is refused before that is fetched", async () => {
  const half = { stored: { hash: "a".repeat(64), size: 0.6 * limits.inputBytesMax } };
  serve({ [`/v1/jobs/${upstream}/results`]: `@${JSON.stringify(half)}\n`.repeat(2) });
  const inputs = new InputResolver(http, silentLog);
  const joined = await resolve(inputs, { value: { $skein: 0 }, refs: [{ job: upstream }] });
  expect(joined).toMatchObject({ kind: "too large", message: expect.stringMatching("256 MiB") });
  const size = limits.inputBytesMax + 1;
  const stored = await resolve(inputs, { stored: { hash: "a".repeat(64), size } });
  expect(stored.kind).toBe("too large");
  expect(asked).toEqual([`/v1/jobs/${upstream}/results`]);
});

test("a result that is named again and again counts each time", () => {
  const part = new Uint8Array(limits.inputBytesMax / 64);
  const value = Array.from({ length: 65 }, () => ({ $skein: 0 }));
  expect(() => spliced(value, [part])).toThrow("256 MiB");
});

test("splicing names a reference that is not there", () => {
  expect(() => spliced({ $skein: 1 }, [])).toThrow("reference 1 of 0");
});

test("a bundle is fetched once, verified and kept", async () => {
  const text = "export const a = 1;";
  const hash = hashOf(text);
  serve({ [`/v1/payloads/${hash}`]: text });
  const { signal } = new AbortController();
  const bundles = new Bundles({ folder, http, signal });
  const [file] = await Promise.all([bundles.path(hash), bundles.path(hash)]);
  expect(await readFile(file, "utf8")).toBe(text);
  expect(await new Bundles({ folder, http, signal }).path(hash)).toBe(file);
  expect(asked).toHaveLength(1);
});

test("a bundle with another hash is refused", async () => {
  const hash = "b".repeat(64);
  serve({ [`/v1/payloads/${hash}`]: "export {}" });
  const bundles = new Bundles({ folder, http, signal: new AbortController().signal });
  await expect(bundles.path(hash)).rejects.toMatchObject({ code: "payload_differs" });
});

test("bundles that nobody has used for long go, but not those that an attempt here needs", async () => {
  const texts = ["export const a = 1;", "export const b = 1;", "export const c = 1;"];
  const [old = "", used = "", needed = ""] = texts.map(hashOf);
  serve(Object.fromEntries(texts.map((text) => [`/v1/payloads/${hashOf(text)}`, text])));
  const bundles = new Bundles({ folder, http, signal: new AbortController().signal });
  const longAgo = (Date.now() - limits.bundleUnusedMs) / 1_000 - 1;
  for (const hash of [old, used, needed]) await utimes(await bundles.path(hash), longAgo, longAgo);
  await bundles.path(used);
  bundles.removeUnused(new Set([needed]), Date.now());
  expect((await readdir(folder)).toSorted()).toEqual([`${used}.mjs`, `${needed}.mjs`].toSorted());
  expect(await readFile(await bundles.path(old), "utf8")).toBe(texts[0]);
});

test("a half written bundle of an earlier run is fetched again", async () => {
  const text = "export const whole = true;";
  const hash = hashOf(text);
  serve({ [`/v1/payloads/${hash}`]: text });
  await writeFile(join(folder, `${hash}.mjs`), "export const wh");
  const bundles = new Bundles({ folder, http, signal: new AbortController().signal });
  expect(await readFile(await bundles.path(hash), "utf8")).toBe(text);
});

test("a small file's request also brings the next ones, and one that it lacks or corrupts comes alone", async () => {
  const texts = ["a", "b", "c"];
  const together = `/v1/payloads:small?hashes=${texts.map(hashOf).join(",")}`;
  const alone = `/v1/payloads/${hashOf("c")}`;
  serve({ [together]: JSON.stringify({ payloads: ["a", "b", "x"].map(btoa) }), [alone]: "c" });
  const inputs = new InputResolver(http, silentLog);
  const { signal } = new AbortController();
  const files = texts.map((text) => ({ hash: hashOf(text), size: 1 }));
  const sharing = { downloads: smallDownloads(http, signal), likely: () => files };
  const read: string[] = [];
  for (const file of files) read.push(textOf(await inputs.smallPayload(file, sharing, signal)));
  expect(read).toEqual(texts);
  expect([asked[0], asked.at(-1), asked.length]).toEqual([together, alone, 3]);
});

// A program serves and calls on a test cluster: the SDK with a real master, worker and gateway.

import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { startTestCluster } from "./cluster.ts";

const source = `
  import { defineTask } from "skein";
  const even = { "~standard": { version: 1, vendor: "test",
    validate: (value) => (value % 2 === 0 ? { value } : { issues: [{ message: "odd" }] }) } };
  export const half = defineTask({ name: "half", input: even, run: (n) => new Map([["half", BigInt(n / 2)]]) });
  export const fails = defineTask({ name: "fails", run: () => { throw new RangeError("too far"); } });
  export const length = defineTask({ name: "length", run: async (file) => (await file.text()).length });
  export const next = defineTask({ name: "next", run: (at) => new Date(at.getTime() + 1) });
  export default { fetch: (request, env) => new Response(request.body ?? env.WORD) };`;

const dir = await mkdtemp(join(tmpdir(), "skein-served-"));
const file = join(dir, "tools.ts");
await writeFile(file, source);
const cluster = await startTestCluster();
const { skein } = cluster;
afterAll(async () => {
  await cluster[Symbol.asyncDispose]();
  await rm(dir, { recursive: true });
});
const served = await skein.serve(file, { routes: ["/tools"], env: { WORD: "goose" } });

test("serve returns what answers, and changes nothing the second time", async () => {
  const urls = [`${String(cluster.gatewayUrl)}/tools`];
  expect(served).toMatchObject({ name: "tools", version: 1, changed: true, urls });
  expect(served.functions.toSorted()).toEqual(["fails", "half", "length", "next"]);
  expect(await (await fetch(urls[0] ?? "")).text()).toBe("goose");
  expect(await skein.serve(file)).toEqual({ ...served, changed: false });
});

test("a call has the values and the errors of run", async () => {
  expect(await skein.call("half", 8)).toEqual(new Map([["half", 4n]]));
  expect(await skein.call("length", await skein.put("goose"))).toBe(5);
  expect(await skein.call("next", new Date(0))).toEqual(new Date(1));
  await expect(skein.call("half", 7)).rejects.toMatchObject({ code: "bad_input" });
  await expect(skein.call("fails", undefined)).rejects.toMatchObject({
    code: "task_failed",
    cause: { name: "RangeError", message: "too far", stack: expect.stringContaining("tools.ts:6") },
  });
  await expect(skein.call("halve", 8)).rejects.toThrow(
    /No service or function is named "halve".*half/,
  );
});

test("fetch streams a large body there and back", async () => {
  const chunk = new Uint8Array(2 ** 16).fill(7);
  let left = 256;
  const body = new ReadableStream({ pull: (to) => (left-- > 0 ? to.enqueue(chunk) : to.close()) });
  const response = await skein.fetch("tools", "/", { method: "POST", body });
  expect((await response.arrayBuffer()).byteLength).toBe(2 ** 24);
});

test("a command that does not start rejects with its last words, and mistakes are refused early", async () => {
  const broken = skein.serve(["sh", "-c", "echo no database >&2; exit 1"], { name: "api" });
  await expect(broken).rejects.toMatchObject({
    code: "start_failed",
    message: expect.stringContaining("no database"),
  });
  await expect(skein.serve(["true"])).rejects.toThrow(/name is required/);
  await expect(skein.serve(file, { dir })).rejects.toThrow(/has no directory/);
  // @ts-expect-error the option is "routes"
  await expect(skein.serve(file, { route: "/" })).rejects.toThrow(/Unknown option route/);
});

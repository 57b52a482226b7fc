// Real clients in front of `skein gateway`, with a real cluster and two replicas behind it.

import { execFile, spawnSync } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { chromium } from "playwright-core";
import { Client, request } from "undici";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { findLightChromium } from "../tools/find-chromium.ts";
import { startGatewayProcess } from "./gateway-process.ts";
import { ProcessCluster } from "./process-cluster.ts";
import { skipBecause } from "../tools/skips.ts";

const run = (program: string, ...args: string[]) =>
  promisify(execFile)(program, args, { env: { ...process.env, no_proxy: "*" } });
const withTool = (check: string) =>
  test.skipIf(!(spawnSync("sh", ["-c", check]).status === 0 || skipBecause(`${check} fails`)));
const browserPath = findLightChromium();

const cluster = await ProcessCluster.start({ workers: 1 });
afterAll(() => cluster[Symbol.asyncDispose]());
const skein = await cluster.connect();
const gateway = await startGatewayProcess(cluster, "g1");
afterAll(() => gateway[Symbol.asyncDispose]());
afterAll(() => skein.close());
const { url } = gateway;
const app = fileURLToPath(new URL("./gateway-app.mjs", import.meta.url));
await skein.serve([process.execPath, app], { name: "web", routes: ["/"], replicas: 2 });

withTool("command -v curl")(
  "curl uploads after a 100, and asks for h2c in vain (needs curl)",
  async () => {
    const [file, bytes] = [join(cluster.dir, "upload"), randomBytes(5_000_000)];
    await writeFile(file, bytes);
    const hash = createHash("sha1").update(bytes).digest("hex");
    const upload = await run("curl", "-sSv", "-T", file, `${url}/hash`);
    expect([upload.stdout, upload.stderr]).toEqual([hash, expect.stringContaining("100 Continue")]);
    const h2c = await run("curl", "-sSi", "--http2", "--data-binary", `@${file}`, `${url}/hash`);
    expect(h2c.stdout).toMatch(new RegExp(`HTTP/1.1 200.*${hash}$`, "s"));
    expect((await run("curl", "-sS", "--http1.0", `${url}/events`)).stdout).toContain("data: 3");
  },
);

test.skipIf(!browserPath)(
  "Chromium gets a page, events, a WebSocket and an error (needs Chromium)",
  async () => {
    const args = ["--no-sandbox", "--disable-dev-shm-usage", "--no-proxy-server"];
    await using browser = await chromium.launch({ executablePath: browserPath ?? "", args });
    const page = await browser.newPage();
    await page.goto(`${url}/page`);
    await expect.poll(() => page.textContent("#events")).toBe("123");
    await expect.poll(() => page.textContent("#socket")).toBe("a=1; b=2 said hello");
    await page.goto(url.replace("127.0.0.1", "other.localhost"));
    expect(await page.textContent("body")).toContain("No route matches the host other.localhost.");
  },
);

test("undici sends requests ahead on one connection, and gets each its own response", async () => {
  const client = new Client(url, { pipelining: 20 });
  const paths = Array.from({ length: 500 }, (_, n) => `/path?n=${n}`);
  const bodies = paths.map(async (path) =>
    (await client.request({ method: "GET", path, blocking: false })).body.text(),
  );
  expect(await Promise.all(bodies)).toEqual(paths);
  await client.close();
});

withTool("/usr/bin/python3 -c 'import websockets'")(
  "Python sends chunks and uses a WebSocket (needs python3-websockets)",
  async () => {
    const script = `
import asyncio, hashlib, http.client, sys, websockets
connection = http.client.HTTPConnection(sys.argv[1])
for _ in range(3):
    connection.request("POST", "/hash", body=iter([b"a" * 70000, b"b"]))
    assert connection.getresponse().read().decode() == hashlib.sha1(b"a" * 70000 + b"b").hexdigest()
async def chat():
    async with websockets.connect("ws://" + sys.argv[1]) as socket:
        await socket.send("hello")
        print(await socket.recv())
asyncio.run(chat())`;
    const { stdout } = await run("/usr/bin/python3", "-c", script, new URL(url).host);
    expect(stdout).toBe("nobody said hello\n");
  },
);

withTool("command -v wrk")("wrk loses no GET while a replica is killed (needs wrk)", async () => {
  const ask = async (path: string) => Number(await (await request(url + path)).body.text());
  const load = run("wrk", "-t1", "-c64", "-d5m", "--timeout", "30s", `${url}/path`);
  // On this signal, wrk prints its summary and exits.
  const stop = () => void load.child.kill("SIGINT");
  onTestFinished(stop);
  await expect.poll(() => ask("/count")).toBeGreaterThan(1_000);
  process.kill(await ask("/pid"), "SIGKILL");
  const served = await ask("/count");
  await expect.poll(() => ask("/count")).toBeGreaterThan(served + 1_000);
  stop();
  const { stdout } = await load;
  expect(stdout).toMatch(/\d+ requests in/);
  expect(stdout).not.toMatch(/Non-2xx|Socket errors/);
});

test("a gateway says that its port is taken, and exits with 0 after SIGTERM", async () => {
  const second = cluster.spawn(["gateway", "--url", cluster.url, "--port", new URL(url).port]);
  expect((await once(second, "close"))[0]).toBe(5);
  expect(cluster.stderr).toMatch(/Port \d+ on 127.0.0.1 is in use/);
  gateway.child.kill("SIGTERM");
  expect((await once(gateway.child, "exit"))[0]).toBe(0);
  expect((await skein.client.gateways()).items).toEqual([]);
});

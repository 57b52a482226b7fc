// `skein up` behind a proxy that ends TLS, while the master with the proxy port stands by.

import { connect } from "node:net";
import { createServer } from "node:tls";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../src/lib/port/free-ports.fixture.ts";
import { listenOn } from "../../src/lib/port/listen-on.ts";
import { splice } from "../../src/lib/port/splice.ts";
import { certificateFor, newKey } from "../../src/lib/tls/certificate.ts";
import { tryKill } from "../processes/tools.ts";
import { Terminal } from "../tools/terminal.ts";
import { chromiumFound, launchBrowser } from "./dashboard.fixture.ts";

const terminal = await Terminal.open();
const [port = 0] = await freePorts(1);
const key = newKey();
const cert = certificateFor(key, "localhost");
const proxy = createServer({ key, cert }, (socket) => splice(socket, connect(port, "127.0.0.1")));
const url = `https://localhost:${(await listenOn(proxy, "127.0.0.1", 0)).port}`;
let token: string;

beforeAll(async () => {
  const env = { SKEIN_PROXY_PORT: String(port) };
  await terminal.start("skein up --port 0 --listen 127.0.0.1 --masters 2", env).prints(/First job/);
  const made = await terminal.ok(`skein token create olga --via ${url} --json`);
  ({ token } = JSON.parse(made.stdout));
  const role = async () => (await fetch(`http://127.0.0.1:${port}/leaderz`)).text();
  while ((await role()) === "leader\n") await terminal.ok("skein master step-down --wait");
});
afterAll(async () => {
  proxy.close();
  await terminal[Symbol.asyncDispose]();
});

test.skipIf(!chromiumFound)(
  "the dashboard logs in, and shows a new job (needs Chromium)",
  async () => {
    await terminal.write("ca.pem", cert);
    const env = { SKEIN_URL: url, SKEIN_TOKEN: token, NODE_EXTRA_CA_CERTS: "ca.pem" };
    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    const page = await browser.newPage({ ignoreHTTPSErrors: true });
    const origins = new Set<string>();
    page.on("request", (request) => origins.add(new URL(request.url()).origin));
    await page.goto((await terminal.ok("skein ui --no-open", env)).stdout.trim());
    await page.waitForURL(`${url}/`);
    await page.goto(`${url}/jobs`);
    const ran = await terminal.ok("skein run --name through-the-proxy -- echo hello", env);
    expect(ran.stdout).toBe("hello\n");
    await page.getByText("through-the-proxy").first().waitFor();
    expect([...origins]).toEqual([url]);
  },
);

test("a stream from a leader that has gone silent is cut when another master leads", async () => {
  const get = (path: string, accept = "application/json") =>
    fetch(`http://127.0.0.1:${port}${path}`, {
      headers: { authorization: `Bearer ${token}`, accept },
    });
  const answering = async () => JSON.parse(await (await get("/v1/status")).text()).master;
  const { id, pid } = await answering();
  expect(id).toBe("m2");
  const stream = await get("/v1/events", "text/event-stream");
  process.kill(pid, "SIGSTOP");
  onTestFinished(() => tryKill(pid));
  await expect(stream.text()).rejects.toThrow("terminated");
  expect(await answering()).toMatchObject({ id: "m1" });
});

// Real libraries that patch Node's HTTP must neither see a pinned token nor break Skein, and must keep working.
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer, request, type Server } from "node:http";
import { connect, type AddressInfo } from "node:net";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { installApp, linkSkein } from "../tools/frameworks.ts";
import { Relay } from "../tools/relay.ts";
import { Terminal } from "../tools/terminal.ts";
import { openSite } from "./site.ts";

interface Setup {
  /** A key of test/frameworks/patched/libraries.js. */
  readonly library: string;
  /** What it does to the application's own requests. */
  readonly effect?: "proxies" | "mocks" | "traces";
  readonly by?: "fetch";
  readonly preload?: string;
  readonly env?: (proxy: string) => Record<string, string>;
  /** The worker has `data` instead of a pinned token. */
  readonly isLocal?: true;
}

const proxied: Setup = {
  library: "global-agent",
  effect: "proxies",
  env: (proxy) => ({ GLOBAL_AGENT_HTTP_PROXY: proxy }),
};
const preloaded: Setup = { ...proxied, library: "none", preload: "global-agent/bootstrap.js" };

const setups: Record<string, Setup> = {
  "global-agent without a proxy": { library: "global-agent" },
  "global-agent with a proxy": proxied,
  "global-agent in NODE_OPTIONS": preloaded,
  "global-agent in NODE_OPTIONS, and a local master": { ...preloaded, isLocal: true },
  "nock 13": { library: "nock13", effect: "mocks" },
  "nock 14": { library: "nock14", effect: "mocks" },
  "nock 14, and a local master": { library: "nock14", effect: "mocks", isLocal: true },
  "nock 15": { library: "nock15", effect: "mocks" },
  "msw 2": { library: "msw2", effect: "mocks", by: "fetch" },
  "msw 3": { library: "msw3", effect: "mocks" },
  OpenTelemetry: { library: "openTelemetry", effect: "traces" },
  "undici's MockAgent": { library: "MockAgent", effect: "mocks", by: "fetch" },
  "undici's ProxyAgent": { library: "ProxyAgent", effect: "proxies", by: "fetch" },
  NODE_USE_ENV_PROXY: {
    library: "none",
    effect: "proxies",
    env: (proxy) => ({ NODE_USE_ENV_PROXY: "1", http_proxy: proxy, https_proxy: proxy }),
  },
};

const terminal = await Terminal.open();
afterAll(() => terminal[Symbol.asyncDispose]());
const hasLibraries = await installApp(terminal, "patched");
await linkSkein(terminal.project);
const site = await openSite(1, true);
afterAll(() => site[Symbol.asyncDispose]());
const masterPort = Number(new URL(site.cluster.url).port);
// A producer's token has no pin, and goes wherever the application has told `fetch` to go.
const plain = { url: site.cluster.url, token: await site.newToken("plain", false) };
const token = await site.newToken("pinned", true);
let apps = 0;

test.skipIf(!hasLibraries).for(Object.entries(setups))(
  "with %s, jobs run and no token is exposed (needs the npm registry)",
  async ([, setup]) => {
    const { effect, isLocal, preload } = setup;
    const network = await openNetwork();
    const env = await environmentOf(setup, network);
    if (isLocal)
      onTestFinished(
        async () => void (await terminal.type(`skein master stop --data ${env.DATA}`)),
      );
    writeFileSync(env.STRAYS, "");
    const { code, stdout, stderr } = await terminal.type(`timeout 90 node shop.js`, env);
    if (preload && !isLocal) {
      const access = { SKEIN_URL: network.master, SKEIN_TOKEN: token };
      const typed = await terminal.type("skein enqueue idle --wait", { ...env, ...access });
      expect.soft(typed.stdout, typed.stderr).toBe("null\n");
    }

    for (const [where, text] of Object.entries({ ...network.seen, spans: stdout })) {
      const tokens = new Set(text.match(/skn_[\w-]+|(?<=Bearer )[\w-]+/g));
      tokens.delete(plain.token);
      expect.soft(tokens.size, `tokens in the ${where}`).toBe(0);
    }
    expect.soft(readFileSync(env.STRAYS, "utf8"), "stray connections").toBe("");
    expect(code, stderr).toBe(0);
    const { runs, spans, asMaster } = JSON.parse(stdout);
    const mocksFetch = effect === "mocks" && setup.library !== "nock13";
    expect(asMaster).toBe(mocksFetch ? "mocked" : "unreachable");
    const run = [1, 2, 3].flatMap((n) => [effect === "mocks" ? "mocked" : "real", n]);
    expect(runs).toEqual(isLocal ? [run] : [run, run, run]);
    expect(network.seen.proxy.includes("/own")).toBe(effect === "proxies");
    expect(JSON.stringify(spans).includes("/own")).toBe(effect === "traces");
  },
);

async function environmentOf(setup: Setup, network: Awaited<ReturnType<typeof openNetwork>>) {
  const app = `app-${++apps}`;
  const preloads = ["guard.cjs", ...(setup.preload ? [`node_modules/${setup.preload}`] : [])];
  return {
    APP: app,
    APP_TOKEN: await site.newToken(app, true, { role: "app" }),
    LIBRARY: setup.library,
    DATA: setup.isLocal ? join(terminal.project, app) : "",
    PINNED: JSON.stringify({ url: network.master, token }),
    PLAIN: JSON.stringify(plain),
    OWN_URL: `${network.own}/own`,
    OWN_BY: setup.by ?? "http",
    PROXY_URL: network.proxy,
    STRAYS: join(terminal.home, `${app}.strays`),
    NODE_OPTIONS: preloads.map((file) => `-r ${join(terminal.project, file)}`).join(" "),
    no_proxy: "",
    NO_PROXY: "",
    ...setup.env?.(network.proxy),
  };
}

/** Opens the application's own API and an outbound proxy. It records what is sent to that, and to the master. */
async function openNetwork() {
  const seen = { wire: "", proxy: "" };
  const recorded = async (where: keyof typeof seen, port: number) => {
    const relay = await Relay.open(() => port);
    onTestFinished(() => relay[Symbol.dispose]());
    relay.tap = ({ from, bytes, pass }) => {
      if (from === "client") seen[where] += bytes.toString("latin1");
      pass();
    };
    return relay.port;
  };
  const own = await listen(createServer((_, response) => response.end("real")));
  const master = await recorded("wire", masterPort);
  const proxy = await recorded("proxy", await listen(proxyTo([own, master, masterPort])));
  return {
    seen,
    own: `http://127.0.0.1:${own}`,
    master: `https://127.0.0.1:${master}`,
    proxy: `http://127.0.0.1:${proxy}`,
  };
}

/** It reaches only these ports on loopback. */
function proxyTo(ports: readonly number[]): Server {
  const portOf = (url = "") => ports.find((port) => url.includes(`127.0.0.1:${port}`));
  const server = createServer((from, to) => {
    const [{ method, headers, url = "" }, port] = [from, portOf(from.url)];
    if (!port) return void to.writeHead(403).end();
    const path = url.replace(/^\w+:\/\/[^/]+/, "");
    const onward = request({ host: "127.0.0.1", port, method, path, headers }, (response) =>
      response.pipe(to.writeHead(response.statusCode ?? 502, response.headers)),
    );
    from.pipe(onward.on("error", () => to.destroy()));
  });
  return server.on("connect", ({ url }, near) => {
    const port = portOf(url);
    if (!port) return void near.destroy();
    const far = connect(port, "127.0.0.1").on("error", () => near.destroy());
    near.on("error", () => far.destroy()).write("HTTP/1.1 200 OK\r\n\r\n");
    near.pipe(far).pipe(near);
  });
}

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

// Producers in other runtimes reach a cluster as they would from another machine: by --cert, and through a proxy
// that ends TLS. test/operations/long-next.test.ts has the one in Next.js, which it builds anyway.

import { once } from "node:events";
import { request } from "node:http";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { build } from "esbuild";
import { afterAll, beforeAll, expect, test } from "vitest";
import { bun, installApp, linkSkein } from "../tools/frameworks.ts";
import { Terminal } from "../tools/terminal.ts";

const terminal = await Terminal.open();
afterAll(() => terminal[Symbol.asyncDispose]());
const hasRuntimes = await installApp(terminal, "producers");
const [cert, key] = [join(terminal.project, "cert.pem"), join(terminal.project, "key.pem")];
const trust = { NODE_EXTRA_CA_CERTS: cert, SSL_CERT_FILE: cert, no_proxy: "*", NO_PROXY: "*" };

type Env = Readonly<Record<string, string>>;
let direct: Env;
let proxied: Env;
let closeProxy = () => {};
afterAll(() => closeProxy());

beforeAll(async () => {
  await linkSkein(terminal.project);
  await terminal.ok(
    "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=localhost " +
      `-addext subjectAltName=DNS:localhost -keyout ${key} -out ${cert}`,
  );
  const listen = `--listen 127.0.0.1 --advertise localhost --cert ${cert} --key ${key}`;
  const up = `skein up --port 0 --masters 2 --app jobs.js --allow-host skein.test ${listen}`;
  await terminal.start(up).prints(/First job/);
  direct = await tokenFor("web");
  proxied = await tokenFor(`edge --via ${await startProxy()}`);
});

async function masters(): Promise<{ id: string; address: string; state: string }[]> {
  return JSON.parse((await terminal.ok("skein master list --json")).stdout).items;
}

async function tokenFor(words: string): Promise<Env> {
  const { stdout } = await terminal.ok(`skein token create ${words} --role producer --json`);
  const { url, token } = JSON.parse(stdout);
  return { ...trust, SKEIN_URL: url, SKEIN_TOKEN: token };
}

/** It ends TLS, and sends plain HTTP with a public Host to the master whose /leaderz answers 200. */
async function startProxy(): Promise<string> {
  const ports = (await masters()).map(({ address }) => new URL(address).port);
  const leads = async (port: string) => {
    const answer = await fetch(`http://127.0.0.1:${port}/leaderz`);
    await answer.text();
    return answer.ok ? port : Promise.reject(new Error("it stands by"));
  };
  const pair = { cert: await readFile(cert), key: await readFile(key) };
  const proxy = createServer(pair, (from, to) => {
    const fail = () => void to.writeHead(502).end();
    const headers = { ...from.headers, host: "skein.test" };
    Promise.any(ports.map(leads)).then((port) => {
      const options = { host: "127.0.0.1", port, method: from.method, path: from.url, headers };
      const onward = request(options, (answer) => {
        answer.pipe(to.writeHead(answer.statusCode ?? 502, answer.headers));
      });
      from.pipe(onward.on("error", () => to.destroy()));
    }, fail);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  closeProxy = () => proxy.close().closeAllConnections();
  return `https://localhost:${(proxy.address() as AddressInfo).port}`;
}

const everyCall = {
  created: [true, false, true],
  early: "wait_expired",
  result: 9,
  callerId: true,
  deleted: [true, false],
  counts: [true, true],
  sent: ["accepted", "duplicate"],
  conflicts: ["conflict", "conflict"],
  paid: { cents: 5 },
  failed: "RangeError: out of stock",
  retried: true,
  cancelled: "task_failed",
  unknown: "unknown_task",
};

test("Node makes every call through the proxy", async () => {
  expect(JSON.parse((await terminal.ok("node script.js node", proxied)).stdout)).toEqual(everyCall);
});

test.skipIf(!hasRuntimes)("Bun makes every call by --cert (needs the npm registry)", async () => {
  const { stdout } = await terminal.ok(`${bun} --no-install script.js bun`, {
    ...direct,
    DO_NOT_TRACK: "1",
  });
  expect(JSON.parse(stdout)).toEqual(everyCall);
});

test.skipIf(!hasRuntimes)(
  "in workerd, concurrent requests use one producer at module level (needs the npm registry)",
  async () => {
    const define = { "process.env": JSON.stringify(direct) };
    const entryPoints = [join(terminal.project, "workerd.js")];
    const outfile = join(terminal.project, "workerd-bundle.js");
    await build({ entryPoints, outfile, define, bundle: true, format: "esm" });
    const workerd = terminal.start(
      "node_modules/@cloudflare/workerd-*/bin/workerd serve workerd.capnp --control-fd 1",
    );
    const [, port] = await workerd.prints(/"port":(\d+)/);
    const squares = async (n: number) => (await fetch(`http://127.0.0.1:${port}/${n}`)).text();
    const numbers = [1, 2, 3, 4, 5, 6, 7, 8];
    expect(await Promise.all(numbers.map(squares))).toEqual(
      numbers.map((n) => `[${n * n},${n * n}]`),
    );
    expect(await squares(9)).toBe("[81,81]");
    workerd.child.kill("SIGKILL");
  },
);

test("Python enqueues by plain HTTP calls", async () => {
  expect((await terminal.ok("python3 enqueue.py", proxied)).stdout).toBe("True 81\n");
});

test("the command line and connect() take a producer's token too", async () => {
  expect((await terminal.ok("skein enqueue square 12 --wait", direct)).stdout).toBe("144\n");
  for (const n of [2, 3]) {
    const again = await terminal.ok(`skein enqueue square ${n} --id n --reuse-id --wait`, direct);
    expect(again.stdout).toBe(`${n * n}\n`);
  }
  await terminal.write(
    "connect.js",
    `const skein = await (await import("skein")).connect();
    const jobs = (await import("skein/producer")).createProducer({ skein });
    await jobs.enqueueMany([5, 6, 7].map((n) => ({ task: "forward", input: n, id: "f" + n })));
    for (const n of [5, 6, 7]) {
      await jobs.job("forward", "f" + n).result();
      const forwarded = jobs.job("square", "forwarded/" + n);
      console.log(await forwarded.result(), (await forwarded.view()).parent ?? "no parent");
    }
    await skein.close();`,
  );
  const { stdout } = await terminal.ok("node connect.js", direct);
  expect(stdout).toBe("25 no parent\n36 no parent\n49 no parent\n");
});

test("a bundled server follows the leader, by --cert and through the proxy", async () => {
  const outfile = join(terminal.home, "server.cjs");
  const entryPoints = [join(terminal.project, "server.js")];
  await build({ entryPoints, outfile, bundle: true, platform: "node" });
  const servers = [direct, proxied].map((env) => terminal.start(`node ${outfile}`, env));
  const urls = await Promise.all(servers.map(async (one) => (await one.prints(/http\S+/))[0]));
  const squares = (n: number) =>
    Promise.all(urls.map(async (url) => (await fetch(url + n)).text()));
  expect(await squares(2)).toEqual(["4", "4"]);
  const leader = async () => (await masters()).find(({ state }) => state === "leading")?.id;
  const before = await leader();
  await terminal.ok("skein master step-down");
  expect(await squares(3)).toEqual(["9", "9"]);
  expect([before, undefined]).not.toContain(await leader());
});

test("a certificate that is not trusted gets no token, and the error says what to do", async () => {
  await terminal.write(
    "distrust.js",
    `const { createProducer } = await import("skein/producer");
    await createProducer({ callTimeout: "2s" }).enqueue("square", 1).catch(({ hint }) => console.log(hint));`,
  );
  const { stdout } = await terminal.ok("node distrust.js", { ...direct, NODE_EXTRA_CA_CERTS: "" });
  expect(stdout).toContain("NODE_EXTRA_CA_CERTS");
});

/** Requests through the gateway and through nginx. Each proxy is one process, in front of its own copy of the service. */
import assert from "node:assert/strict";
import { execFile, spawn, type ChildProcess } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { freePorts } from "../../../src/lib/port/free-ports.fixture.ts";
import { until } from "../../../test/processes/tools.ts";
import { hasChosenRow } from "../../lib/choice.ts";
import { keepChild, makeTemporaryDirectory, stopChild } from "../../lib/cleanup.ts";
import { bothVersions } from "../../lib/release.ts";
import { samplesOf, type Row } from "../../lib/rows.ts";
import { inTurns } from "../../lib/turns.ts";
import { spentBy } from "../../lib/usage.ts";
import { startShell } from "../../systems/shell.ts";

interface Proxy {
  readonly port: number;
  readonly pid: number;
}

const web = fileURLToPath(new URL("./web.mjs", import.meta.url));

const loads = [
  { what: "2 bytes, 32 connections", bytes: 2, connections: 32 },
  { what: "1 MiB, 4 connections", bytes: 1_048_576, connections: 4 },
];

export async function gatewayRates(quick: boolean): Promise<Row[]> {
  await using open = new AsyncDisposableStack();
  const proxies: Record<string, Proxy> = {};
  for (const [name, { release }] of bothVersions(open))
    proxies[name] = await startGateway(open, release?.cli);
  proxies["nginx"] = await startNginx(open);
  const rows: Row[] = [];
  for (const load of loads.filter(({ what }) => hasChosenRow(what))) {
    const turns = Object.entries(proxies).map(([name, one]) => [name, () => round(one, load)]);
    if (!quick) await inTurns(1, Object.fromEntries(turns));
    const rounds = await inTurns<Round>(quick ? 1 : 5, Object.fromEntries(turns));
    const cpu = samplesOf(rounds, ({ cpuMs }) => cpuMs);
    rows.push(
      { what: load.what, unit: "/s", samples: samplesOf(rounds, ({ rate }) => rate) },
      { what: `${load.what}, the proxy's CPU per request`, unit: "ms", samples: cpu },
    );
  }
  return rows;
}

type Round = Awaited<ReturnType<typeof round>>;

/** wrk checks each response's status and framing, and the contents are checked once. */
async function round({ port, pid }: Proxy, { bytes, connections }: (typeof loads)[number]) {
  const url = `http://127.0.0.1:${port}/${bytes}`;
  assert.equal(await (await fetch(url)).text(), "x".repeat(bytes));
  const before = spentBy([pid]).cpuMs;
  const { stdout } = await promisify(execFile)("wrk", ["-t1", `-c${connections}`, "-d1s", url]);
  assert.doesNotMatch(stdout, /Non-2xx|Socket errors/);
  return {
    rate: Number(/Requests\/sec:\s+([\d.]+)/.exec(stdout)?.[1]),
    cpuMs: (spentBy([pid]).cpuMs - before) / Number(/(\d+) requests in/.exec(stdout)?.[1]),
  };
}

async function startGateway(open: AsyncDisposableStack, cli?: string): Promise<Proxy> {
  const shell = await startShell(open, cli);
  const [port = 0] = await freePorts(1);
  const { cluster } = shell;
  const args = ["gateway", "--master", cluster.url, "--port", String(port), "--id", "g1"];
  const pid = keep(open, cluster.spawn(args));
  const serve = `skein serve --name web --route / --dir web -- '${process.execPath}' web.mjs`;
  await shell.run(`mkdir web; cp '${web}' web; ${serve}`);
  await untilServing(port);
  return { port, pid };
}

/** Like the gateway, it keeps its connections open, logs no request and buffers no response. */
async function startNginx(open: AsyncDisposableStack): Promise<Proxy> {
  const [port = 0, webPort = 0] = await freePorts(2);
  const stdio = ["ignore", "ignore", "inherit"] as const;
  const env = { ...process.env, PORT: String(webPort) };
  keep(open, spawn(process.execPath, [web], { env, stdio: [...stdio] }));
  await untilServing(webPort);
  const folder = makeTemporaryDirectory("nginx");
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
  const settings = `daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
    http {
      ${temporary.map((name) => `${name}_temp_path ${name};`).join(" ")}
      access_log off; proxy_buffering off; keepalive_requests 1000000;
      upstream web { server 127.0.0.1:${webPort}; keepalive 64; keepalive_requests 1000000; }
      server {
        listen 127.0.0.1:${port};
        location / { proxy_pass http://web; proxy_http_version 1.1; proxy_set_header Connection ""; }
      }
    }`;
  writeFileSync(join(folder, "nginx.conf"), settings);
  const pid = keep(open, spawn("nginx", ["-p", folder, "-c", "nginx.conf"], { stdio: [...stdio] }));
  await untilServing(port);
  return { port, pid };
}

function keep(open: AsyncDisposableStack, child: ChildProcess): number {
  keepChild(child, "SIGKILL");
  open.defer(() => stopChild(child, "SIGKILL"));
  return child.pid ?? 0;
}

async function untilServing(port: number): Promise<void> {
  await until(async () => (await fetch(`http://127.0.0.1:${port}/0`).catch(() => {}))?.ok === true);
}
